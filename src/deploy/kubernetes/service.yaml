# SPDX-License-Identifier: Apache-2.0
# DNS records of the pods, for --discovery=dns:muster:2551, which needs no access to the Kubernetes API.
# DNS may omit pods, so those nodes need --no-bootstrap, and `muster bootstrap` whenever no member is left.
# That command needs write access, which deployment.yaml leaves off. Also remove the annotation there.
apiVersion: v1
kind: Service
metadata:
  name: muster
spec:
  clusterIP: None
  # A pod is ready only after it has joined.
  publishNotReadyAddresses: true
  selector: {app: muster}
  ports:
    - {name: cluster, port: 2551}
