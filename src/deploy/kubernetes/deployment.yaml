# SPDX-License-Identifier: Apache-2.0
# Five nodes that find each other through the Kubernetes API. Replace the image, create the Secret, and apply this
# folder (src/doc/operations/deployment.md). A program that uses libmuster-config takes the same arguments.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: muster
spec:
  replicas: 5
  strategy:
    # A new node joins before an old one leaves.
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {app: muster}
  template:
    metadata:
      labels: {app: muster}
      annotations:
        # No bootstrap waits for a pod that has never started. Only with --bootstrap-expect=all.
        muster/unlisted-until-started: "true"
    spec:
      serviceAccountName: muster
      enableServiceLinks: false
      # Above exit-deadline: a graceful leave may have to wait for the split-brain resolver.
      terminationGracePeriodSeconds: 150
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: muster}
      containers:
        - name: node
          image: localhost/muster
          imagePullPolicy: IfNotPresent
          args:
            # With IPv6, write [$(POD_IP)].
            - --listen=$(POD_IP):2551
            - --management-probe-listen=$(POD_IP):8559
            - --discovery=kubernetes:app=muster
            # A cluster forms whenever every listed pod says that it is in none. Only nodes may have this label.
            - --bootstrap-expect=all
            - --tls-secret=/etc/muster/tls/secret
            # Pods get a changed Secret up to a minute apart. The previous one works for this long.
            - --tls-reload-grace=2m
            - --log-format=json
            - --status-interval=0s
          env:
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
          ports:
            - {name: cluster, containerPort: 2551}
            - {name: probes, containerPort: 8559}
          startupProbe:
            # Not /startup: a container that is killed while it waits for its cluster would delay the bootstrap.
            httpGet: {path: /alive, port: probes}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /alive, port: probes}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /ready, port: probes}
            periodSeconds: 2
          resources:
            # No CPU limit: throttling delays heartbeats.
            requests: {cpu: 100m, memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: tls, mountPath: /etc/muster/tls, readOnly: true}
      volumes:
        - name: tls
          secret:
            secretName: muster
            defaultMode: 288 # 0440
