# SPDX-License-Identifier: Apache-2.0
# Three nodes that find each other through the Kubernetes API. Replace the image with one that has `bank` and
# muster's shared libraries. Then:
#
#   kubectl create secret generic bank --from-literal=secret="1 $(openssl rand -hex 32)" \
#       --from-literal=database=postgresql://bank:PASSWORD@db.example.org/bank
#   kubectl apply -f kubernetes.yaml
#
# The database must accept TLS, unless its URL chooses another sslmode.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: bank
---
# For discovery.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: bank
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: bank
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: bank
subjects:
  - kind: ServiceAccount
    name: bank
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
      annotations:
        # No bootstrap waits for a pod that has never started. Only with --bootstrap-expect=all.
        muster/unlisted-until-started: "true"
    spec:
      serviceAccountName: bank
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
            - --discovery=kubernetes:app=bank
            # A cluster forms whenever every listed pod says that it is in none. Only nodes may have this label.
            - --bootstrap-expect=all
            - --tls-secret=/etc/bank/secret
            # Pods get a changed Secret up to a minute apart. The previous one works for this long.
            - --tls-reload-grace=2m
            - --management-drain=5s
            - --workers=1
            - --log-format=json
          env:
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - name: MUSTER_ENTITY_STORE
              valueFrom:
                secretKeyRef: {name: bank, key: database}
          startupProbe:
            # Not /startup: a container that is killed while it waits for its cluster would delay the bootstrap.
            httpGet: {path: /alive, port: 8559}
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
# The front trusts the header X-Caller, so let only your authenticating proxy reach it.
apiVersion: v1
kind: Service
metadata:
  name: bank
spec:
  selector: {app: bank}
  ports: [{name: http, port: 8480}]
---
# Node drains evict one ready member at a time, which keeps the majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: bank
spec:
  maxUnavailable: 1
  # Otherwise no machine can be drained while there is no cluster. Needs Kubernetes 1.27.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: bank}
