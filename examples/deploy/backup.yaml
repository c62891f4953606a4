# A CronJob that does its work once, even if Kubernetes creates two Jobs for one time, or if two
# clusters have it. "simba jobs" shows its result. Pod Security admits it at the level "restricted".
# The Secret shop-simba has the URL of the store; docs/deployment.md says how to create it.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: backup
spec:
  schedule: "0 3 * * *"
  timeZone: Europe/Berlin
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: backup
              image: registry.example.com/shop:1.4
              command: [simba, once, backup, --per=1d, "--period-start=03:00", --tz=Europe/Berlin, --timeout=2h, --drain=20s, "--", backup]
              securityContext:
                runAsNonRoot: true
                runAsUser: 65534
                readOnlyRootFilesystem: true
                allowPrivilegeEscalation: false
                capabilities: {drop: [ALL]}
                seccompProfile: {type: RuntimeDefault}
              env:
                - {name: TZ, value: Europe/Berlin} # for the dates in the backup
                - name: SIMBA_STORE
                  valueFrom:
                    secretKeyRef: {name: shop-simba, key: store}
              volumeMounts:
                - {name: tmp, mountPath: /tmp}
          volumes:
            - {name: tmp, emptyDir: {}}
