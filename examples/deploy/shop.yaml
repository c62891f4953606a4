# A Go service with Simba, here examples/service. Pod Security admits it at the level "restricted".
# The Secret shop-simba has the URL of the store; docs/deployment.md says how to create it.
#
# "simba status" shows the pod's name as the holder. For the status page, run
#   kubectl port-forward deployment/shop 8081
#
# The readiness probe is not /readyz, which fails on all pods while the store is down.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 3
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels: {app: shop}
    spec:
      terminationGracePeriodSeconds: 60 # must cover your longest Drain
      containers:
        - name: shop
          image: registry.example.com/shop:1.4
          command: [service, "-http=0.0.0.0:8080", "-status=127.0.0.1:8081"]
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
            httpGet: {path: /, port: 8080} # the service's own route
