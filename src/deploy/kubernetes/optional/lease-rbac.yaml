# SPDX-License-Identifier: Apache-2.0
# Apply this file only with --strategy=lease-majority and --lease-backend=kubernetes. It lets the pods change every
# Lease of their namespace. To allow only their own, add `resourceNames: [NAME]` to the second rule, with the value of
# --lease-name; its default is CLUSTER-muster-sbr. Kubernetes cannot restrict `create` by name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: muster-lease
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: muster-lease
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: muster-lease
subjects:
  - kind: ServiceAccount
    name: muster
