# Alert rules for Prometheus. docs/operations.md explains the metrics. The limits fit the default lease of 15 seconds.
groups:
  - name: simba
    rules:
      # The share of the last hour in which an election had no leader.
      - record: simba:without_leader:ratio_1h
        expr: 1 - avg_over_time((max by (name) (leader_election_master_status))[1h:15s])

      - alert: SimbaNoLeader
        expr: max by (name) (leader_election_master_status) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.name }} has no leader."

      - alert: SimbaTwoLeaders
        expr: sum by (name) (leader_election_master_status) > 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} processes lead {{ $labels.name }}. Do they use the same store and namespace?"

      - alert: SimbaLeaderChangesOften
        expr: sum by (simba_name) (increase(simba_term_ended_total{simba_kind=~"election|schedule"}[15m])) > 5
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.simba_name }} has changed its leader {{ $value }} times in 15 minutes."

      - alert: SimbaRenewalsAlmostLate
        expr: histogram_quantile(0.01, sum by (le, job, instance) (rate(simba_session_renewal_time_left_seconds_bucket[10m]))) < 3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Renewals of {{ $labels.instance }} succeed only {{ $value }} seconds before its leases end. Is the store slow?"

      - alert: SimbaSessionNotLive
        expr: simba_session_live == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot renew its session, or cannot open one."

      - alert: SimbaTermsLost
        expr: sum by (instance, simba_reason) (simba_term_ended_total{simba_reason=~"DEADLINE_PASSED|SESSION_EXPIRED|TAKEN_OVER"} - (simba_term_ended_total{simba_reason=~"DEADLINE_PASSED|SESSION_EXPIRED|TAKEN_OVER"} offset 10m or simba_term_ended_total{simba_reason=~"DEADLINE_PASSED|SESSION_EXPIRED|TAKEN_OVER"} * 0)) > 0
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has lost {{ $value }} leases: {{ $labels.simba_reason }}."

      - alert: SimbaTaskOverran
        expr: sum by (simba_name) (simba_task_overruns_total - (simba_task_overruns_total offset 10m or simba_task_overruns_total * 0)) > 0
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: "A task of {{ $labels.simba_name }} ran longer than its term. Does it return when its context is done?"

      - alert: SimbaRunsFail
        expr: sum by (simba_name) (simba_schedule_run_duration_seconds_count{error_type!=""} - (simba_schedule_run_duration_seconds_count{error_type!=""} offset 1h or simba_schedule_run_duration_seconds_count{error_type!=""} * 0)) > 0
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} runs of {{ $labels.simba_name }} have failed within an hour."

      # Raise the limit for jobs that take longer than an hour, including their retries.
      - alert: SimbaScheduleOverdue
        expr: time() - max by (simba_name) (simba_schedule_due_timestamp_seconds) > 3600
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.simba_name }} has not succeeded within an hour of its tick."

      - alert: SimbaTickAbandoned
        expr: sum by (simba_name) (simba_schedule_ticks_abandoned_total - (simba_schedule_ticks_abandoned_total offset 1h or simba_schedule_ticks_abandoned_total * 0)) > 0
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.simba_name }} has given up {{ $value }} ticks within an hour."

      - alert: SimbaEventsDropped
        expr: increase(simba_events_dropped_total[10m]) > 0
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: "A logger or a function for events of {{ $labels.instance }} is too slow."

      - alert: SimbaEngineFailed
        expr: increase(simba_engine_failures_total[1h]) > 0
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has met a bug of Simba. Its log has the details."
