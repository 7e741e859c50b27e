# SPDX-License-Identifier: Apache-2.0
# Three nodes that find each other by DNS. Replace the image with one that has `bank` and muster's shared
# libraries, and create the Secret first:
#
#   kubectl create secret generic bank --from-literal=secret="1 $(openssl rand -hex 32)" \
#       --from-literal=database=postgresql://bank:PASSWORD@db.example.org/bank
#
# The pods form a cluster only while a ConfigMap allows it:
#
#   kubectl create configmap bank-cold-start \
#       --from-literal=MUSTER_NO_BOOTSTRAP=false --from-literal=MUSTER_BOOTSTRAP_EXPECT=3
#   kubectl apply -f kubernetes.yaml && kubectl rollout status deploy/bank
#   kubectl delete configmap bank-cold-start
#   kubectl rollout restart deploy/bank    # running pods would keep its settings
#
# If no member is left, repeat that with `kubectl delete pod -l app=bank` in place of `kubectl apply`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: bank
data:
  # Pods only join. New pods that are cut off from the members could otherwise form a second cluster.
  MUSTER_NO_BOOTSTRAP: "true"
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: bank
spec:
  replicas: 3
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {app: bank}
  template:
    metadata:
      labels: {app: bank}
    spec:
      enableServiceLinks: false
      # Above the exit-deadline that `bank --print-config` shows.
      terminationGracePeriodSeconds: 150
      securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: bank}
      containers:
        - name: bank
          image: localhost/bank
          command: [bank]
          args:
            - --listen=$(POD_IP):2551
            - --http=$(POD_IP):8480
            - --provider=provider.example.org:8080
            - --management-probe-listen=$(POD_IP):8559
            - --discovery=dns:bank-nodes:2551
            - --tls-secret=/etc/bank/secret
            - --failover-after=1500ms
            - --management-drain=5s
            - --workers=1
            - --log-format=json
          envFrom:
            - configMapRef: {name: bank}
            # It overrides the first, and exists only until the cluster has formed.
            - configMapRef: {name: bank-cold-start, optional: true}
          env:
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - name: MUSTER_ENTITY_STORE
              valueFrom:
                secretKeyRef: {name: bank, key: database}
          startupProbe:
            httpGet: {path: /startup, port: 8559}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /alive, port: 8559}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /ready, port: 8559}
            periodSeconds: 2
          resources:
            # No CPU limit: throttling delays heartbeats.
            requests: {cpu: "1", memory: 1Gi}
          volumeMounts:
            - {name: secret, mountPath: /etc/bank, readOnly: true}
      volumes:
        - name: secret
          secret:
            secretName: bank
            items: [{key: secret, path: secret}]
            defaultMode: 288 # 0440
---
# For discovery. It lists the pods before they are ready, because they become ready only by joining.
apiVersion: v1
kind: Service
metadata:
  name: bank-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: bank}
  ports: [{name: cluster, port: 2551}]
---
# The front trusts the header X-Caller, so let only your authenticating proxy reach it.
apiVersion: v1
kind: Service
metadata:
  name: bank
spec:
  selector: {app: bank}
  ports: [{name: http, port: 8480}]
---
# Node drains evict one member at a time, which keeps the majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: bank
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: bank}
