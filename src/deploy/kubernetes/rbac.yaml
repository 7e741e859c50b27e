# SPDX-License-Identifier: Apache-2.0
# The permissions of a muster node in its own namespace. Delete the rule of a feature that you do not use.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: muster
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: muster
rules:
  # Discovery
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  # The lease of the split-brain resolver
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: muster
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: muster
subjects:
  - kind: ServiceAccount
    name: muster
