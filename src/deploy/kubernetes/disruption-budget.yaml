# SPDX-License-Identifier: Apache-2.0
# Node drains evict one member at a time, which keeps the majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: muster
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: muster}
