# The permissions for Kubernetes as Simba's store. Put in your namespace and service account.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: simba
  namespace: billing
rules:
- apiGroups: ["coordination.k8s.io"]
  resources: ["leases"]
  verbs: ["get", "list", "watch", "create", "update", "delete"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: simba
  namespace: billing
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: simba
subjects:
- kind: ServiceAccount
  name: default
  namespace: billing
