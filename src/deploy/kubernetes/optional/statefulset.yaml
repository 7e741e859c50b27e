# SPDX-License-Identifier: Apache-2.0
# In place of ../deployment.yaml: five nodes with a volume each, so that after an outage three of them form the cluster
# again without the others (src/doc/operations/deployment.md).
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: muster
spec:
  replicas: 5
  serviceName: muster
  # Otherwise each pod starts only when the one before it is ready, and that one may be waiting for the others.
  podManagementPolicy: Parallel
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
        # Lets the node write to its volume.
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
            - --state-directory=/var/lib/muster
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
            - {name: state, mountPath: /var/lib/muster}
      volumes:
        - name: tls
          secret:
            secretName: muster
            defaultMode: 288 # 0440
  # The note of a removed replica would be stale when that replica returns.
  persistentVolumeClaimRetentionPolicy: {whenScaled: Delete, whenDeleted: Delete}
  volumeClaimTemplates:
    # The note is small. Never fill such a volume from a snapshot or a clone.
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
