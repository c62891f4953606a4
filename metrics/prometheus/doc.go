// Package prometheus serves the metrics of a client to Prometheus. The folder has alert rules, and a dashboard for Grafana.
//
// # Metrics
//
// The HELP line of each metric says what it means. These are the names, with their labels:
//
//	leader_election_master_status                  name, as in client-go
//	simba_term_ended_total                         kind, name, reason
//	simba_term_unrenewed_total                     kind, name, reason
//	simba_term_token                               name
//	simba_handover_duration_seconds                kind, error
//	simba_lock_wait_duration_seconds               kind, error
//	simba_limiter_wait_duration_seconds            name, outcome
//
//	simba_session_live
//	simba_session_time_left_seconds
//	simba_session_renewal_time_left_seconds
//	simba_session_leases
//	simba_session_ended_total                      reason
//	simba_session_open_failures_total
//
//	simba_store_call_duration_seconds              operation, system, error
//	simba_store_failures_total                     operation, system
//	simba_store_warning_timestamp_seconds          reason
//
//	simba_task_failed                              kind, name
//	simba_task_failures_total                      kind, name, error
//	simba_task_overruns_total                      kind, name
//	simba_work_stalls_total                        kind, name
//	simba_functions_hung
//
//	simba_schedule_run_duration_seconds            name, error
//	simba_schedule_ticks_skipped_total             name
//	simba_schedule_ticks_abandoned_total           name, error
//	simba_schedule_runs_stopped_total              name
//	simba_schedule_runs_interrupted_total          name
//	simba_schedule_last_success_timestamp_seconds  name
//	simba_schedule_last_failure_timestamp_seconds  name
//	simba_schedule_next_run_timestamp_seconds      name
//	simba_schedule_due_timestamp_seconds           name
//	simba_schedule_failing                         name
//	simba_schedule_paused                          name
//	simba_config_errors                            name
//
//	simba_group_members                            name
//	simba_group_size                               name
//	simba_group_partitions                         name
//
//	simba_last_event_timestamp_seconds             event, name, reason
//	simba_events_dropped_total
//	simba_engine_failures_total
//
// simba_session_renewal_time_left_seconds falls before anything breaks, so alert on it. Only the
// leader reports the timestamps of a schedule. Its due time is absent during a pause, and for
// @never. simba_config_errors is absent while there is no error. The store's warning may be from
// Connect or Open. A task that returns ctx.Err() in a handover has not failed.
//
// # Labels
//
// The full names of the labels are simba_kind, simba_name, simba_reason, simba_outcome,
// simba_event, error_type, db_operation_name and db_system_name. They have these values:
//
//   - A handover has the error timeout if the user's code did not return in time.
//   - A wait for a lock has the kind lock, permit, read or write. A refusal has the error held if
//     others were in the way, and otherwise error.
//   - A call of a limiter has the outcome passed, local (it passed within the local share), refused
//     or error. Keys are in no label.
//   - A call of the store has the operation renew, acquire or release. Its error is unknown after
//     an error or no answer in time, and expired if the session has ended.
//   - A failure of the store has the operation acquire, release, watch, requests, note, or sweep
//     for the removal of expired records.
//   - An abandoned tick has the error attempts, late, permanent, or lost if its term has ended.
//   - The last event is term_lost, task_overran, task_delayed, work_stalled, run_failed,
//     run_interrupted, tick_abandoned or engine_failed.
//
// Counters and histograms appear with their first event, and a killed process does not count its
// last terms. They name the first 1,000 elections, schedules and groups, and later ones while those
// run. The rest, and all locks, count as "other"; see [metrics.LockPrefixes]. Partitions count
// under their group.
package prometheus
