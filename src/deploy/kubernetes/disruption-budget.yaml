# SPDX-License-Identifier: Apache-2.0
# Node drains evict one ready member at a time, which keeps the majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: muster
spec:
  maxUnavailable: 1
  # Otherwise no machine can be drained while there is no cluster. Needs Kubernetes 1.27.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: muster}
