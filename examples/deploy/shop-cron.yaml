# A crontab in Kubernetes. Pod Security admits it at the level "restricted".
# The Secret shop-simba has the URL of the store; docs/deployment.md says how to create it.
#
# Build the image from cmd/simba-all/Dockerfile, which has no bash, and add your programs.
# Create the ConfigMap from your crontab:
#   kubectl create configmap shop-crontab --from-file=crontab
# Mount it as a folder, because a subPath is never updated. simba needs a writable /tmp.
#
# A run that fails or dies with its pod is lost, unless its line has "reliable".
# Give the container TZ, or all times are in UTC. A standby is ready, so a rolling update continues.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop-cron
spec:
  replicas: 3
  selector:
    matchLabels: {app: shop-cron}
  template:
    metadata:
      labels: {app: shop-cron}
    spec:
      terminationGracePeriodSeconds: 3720 # --drain, and two minutes
      containers:
        - name: cron
          image: registry.example.com/shop:1.4
          command: [simba, cron, /etc/shop/crontab, --name=shop, --failover, --drain=1h, --keep-env=PATH, --await-store, "--http=0.0.0.0:8080"]
          securityContext:
            runAsNonRoot: true
            runAsUser: 65534
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          env:
            - name: SIMBA_STORE
              valueFrom:
                secretKeyRef: {name: shop-simba, key: store}
          livenessProbe:
            httpGet: {path: /livez, port: 8080}
          readinessProbe:
            httpGet: {path: /readyz, port: 8080}
          volumeMounts:
            - {name: crontab, mountPath: /etc/shop, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: crontab
          configMap: {name: shop-crontab}
        - {name: tmp, emptyDir: {}}
