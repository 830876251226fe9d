# Runs three metad nodes on three machines. NATS and PostgreSQL are not included. First create
# the Secret with their addresses and credentials (see README.md in this folder).
#     kubectl apply -n metad -f metad.yaml
# Generated from the chart in deploy/helm/metad by tools/packages/manifests.mjs. Do not edit.
---
# Source: metad/templates/protection.yaml
# Anyone may reach the HTTP API, which requires a token. Only the monitoring namespace and the
# kubelet may reach the probe port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "metad"
  labels: { app.kubernetes.io/name: metad, app.kubernetes.io/instance: "metad" }
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: metad, app.kubernetes.io/instance: "metad" }
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: http }]
    - ports: [{ port: probes }]
      from:
        - namespaceSelector:
            matchLabels: { kubernetes.io/metadata.name: "monitoring" }
---
# Source: metad/templates/protection.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "metad"
  labels: { app.kubernetes.io/name: metad, app.kubernetes.io/instance: "metad" }
spec:
  # Evict at most one node at a time, so that a majority keeps running.
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: metad, app.kubernetes.io/instance: "metad" }

---
# Source: metad/templates/settings.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: "metad"
  labels: { app.kubernetes.io/name: metad, app.kubernetes.io/instance: "metad" }
data:
  METAD_CLUSTER: metad
  METAD_DATA_DIR: /data
  METAD_GATHERED_NAMESPACES: '*'
  METAD_HTTP_HOST: 0.0.0.0
  METAD_HTTP_PORT: "8080"
  METAD_HTTP_TLS_CERT: /etc/metad-tls/tls.crt
  METAD_HTTP_TLS_KEY: /etc/metad-tls/tls.key
  METAD_HTTP_TOKENS_FILE: /etc/metad/tokens.yml
  METAD_INBOX_PREFIX: _INBOX.{namespace}
  METAD_MEMBERS: metad-0,metad-1,metad-2
  METAD_PARTITIONS: "30"
  METAD_PROBE_PORT: "9080"
  METAD_STOP_DELAY: 5s
  METAD_TABLES: shared
  NATS_CREDS: /etc/metad/nats.creds
  NATS_TLS_CA: /etc/metad-tls/ca.crt
  NATS_URL: tls://nats-0.nats:4222,tls://nats-1.nats:4222,tls://nats-2.nats:4222

---
# Source: metad/templates/services.yaml
# This headless service gives each node a DNS name and lets Prometheus find it. Nodes communicate
# with each other only over NATS.
apiVersion: v1
kind: Service
metadata:
  name: "metad"
  labels: { app.kubernetes.io/name: metad, app.kubernetes.io/instance: "metad" }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: metad, app.kubernetes.io/instance: "metad" }
  ports:
    - { name: http, port: 8080, targetPort: http }
    - { name: probes, port: 9080, targetPort: probes }
---
# Source: metad/templates/services.yaml
# This service routes HTTP clients to any ready node.
apiVersion: v1
kind: Service
metadata:
  name: metad-http
  labels: { app.kubernetes.io/name: metad, app.kubernetes.io/instance: "metad" }
spec:
  selector: { app.kubernetes.io/name: metad, app.kubernetes.io/instance: "metad" }
  ports:
    - { name: http, port: 8080, targetPort: http }

---
# Source: metad/templates/nodes.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "metad"
  labels: { app.kubernetes.io/name: metad, app.kubernetes.io/instance: "metad" }
spec:
  serviceName: "metad"
  replicas: 3
  # Start all pods at once, because a node becomes ready only when a quorum is running.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  selector:
    matchLabels: { app.kubernetes.io/name: metad, app.kubernetes.io/instance: "metad" }
  template:
    metadata:
      labels: {"app.kubernetes.io/instance":"metad","app.kubernetes.io/name":"metad"}
      annotations:
        # A change to the settings triggers a rolling restart.
        checksum/settings: cf3e0a87e15c557879c3f48ebe440f010ce01df709d462f106c9b2eed5fce8c4
        # The upgrade guard compares this to find the pods that an upgrade restarts.
        checksum/metad-pod: "61c54cef4da17c80f610729e7c0346a28b53fdbb6a012de318e7d4e7788ad00b"
    spec:
      # This is longer than a stop with the highest METAD_STOP_DELAY and with server modules.
      terminationGracePeriodSeconds: 90
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        # Without this, Kubernetes makes the data files accessible to the group again at every start.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: metad, app.kubernetes.io/instance: "metad" }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: metad, app.kubernetes.io/instance: "metad" }
      containers:
        - name: metad
          image: metad:0.12.0
          imagePullPolicy: IfNotPresent
          ports:
            - { name: http, containerPort: 8080 }
            - { name: probes, containerPort: 9080 }
          envFrom:
            - configMapRef: { name: "metad" }
          env:
            - name: METAD_NODE
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: METAD_ZONE
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" }
            - name: METAD_NODE_SECRET
              valueFrom:
                secretKeyRef: { name: "metad", key: node-secret }
            - name: DATABASE_URL
              valueFrom:
                secretKeyRef: { name: "metad", key: database-url }
          startupProbe:
            httpGet: { path: /startupz, port: probes, scheme: HTTPS }
            periodSeconds: 5
            # Allow ten minutes for log recovery and catch-up.
            failureThreshold: 120
          livenessProbe:
            httpGet: { path: /livez, port: probes, scheme: HTTPS }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: probes, scheme: HTTPS }
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secrets, mountPath: /etc/metad, readOnly: true }
            - { name: tls, mountPath: /etc/metad-tls, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: tmp
          emptyDir: {}
        - name: secrets
          secret:
            secretName: "metad"
            defaultMode: 288 # 0440
            items:
              - { key: nats.creds, path: nats.creds }
              - { key: tokens.yml, path: tokens.yml }
        - name: tls
          secret:
            secretName: "metad-tls"
            defaultMode: 288
            items:
              - { key: tls.crt, path: tls.crt }
              - { key: tls.key, path: tls.key }
              - { key: ca.crt, path: ca.crt }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOncePod]
        resources:
          requests: { storage: 20Gi }
