{{- $scheme := ternary "HTTPS" "HTTP" (ne .Values.secrets.tls "") }}
{{- $databaseCa := include "metad.authority" (list .Values "databaseCa") }}
{{- $extraCa := include "metad.authority" (list .Values "extraCa") }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ include "metad.chosen" . }}
spec:
  serviceName: {{ quote .Release.Name }}
  replicas: {{ .Values.replicas }}
  # Start all pods at once, because a node becomes ready only when a quorum is running.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  selector:
    matchLabels: {{ include "metad.chosen" . }}
  template:
    metadata:
      labels: {{ include "metad.chosen" . }}
      annotations:
        # A change to the settings triggers a rolling restart.
        checksum/settings: {{ include (print $.Template.BasePath "/settings.yaml") . | sha256sum }}
        {{- with .Values.podAnnotations }}
        {{- if hasKey . "checksum/settings" }}
        {{- fail "podAnnotations cannot contain checksum/settings, which the chart sets" }}
        {{- end }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      # This must be longer than a node takes to drain.
      terminationGracePeriodSeconds: 60
      {{- include "metad.pod" . | nindent 6 }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{ include "metad.chosen" . }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ include "metad.chosen" . }}
      containers:
        - name: metad
          image: {{ include "metad.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          ports:
            - { name: http, containerPort: 8080 }
            - { name: probes, containerPort: 9080 }
          envFrom:
            - configMapRef: { name: {{ quote .Release.Name }} }
          env:
            - name: METAD_NODE
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            {{- with .Values.zoneLabel }}
            - name: METAD_ZONE
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['{{ . }}']" }
            {{- end }}
            - name: METAD_NODE_SECRET
              valueFrom:
                secretKeyRef: { name: {{ quote .Values.secrets.node }}, key: node-secret }
            {{- if ne .Values.tables "none" }}
            - name: DATABASE_URL
              valueFrom:
                secretKeyRef: { name: {{ quote .Values.secrets.node }}, key: database-url }
            {{- end }}
          startupProbe:
            httpGet: { path: /startupz, port: probes, scheme: {{ $scheme }} }
            periodSeconds: 5
            # Allow ten minutes for log recovery and catch-up.
            failureThreshold: 120
          livenessProbe:
            httpGet: { path: /livez, port: probes, scheme: {{ $scheme }} }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: probes, scheme: {{ $scheme }} }
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          {{- include "metad.container" . | nindent 10 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secrets, mountPath: /etc/metad, readOnly: true }
            {{- if .Values.secrets.tls }}
            - { name: tls, mountPath: /etc/metad-tls, readOnly: true }
            {{- end }}
            {{- if .Values.secrets.fieldKeys }}
            # The whole volume is mounted, because Kubernetes does not update a file with a subPath.
            - { name: field-keys, mountPath: /etc/metad-field-keys, readOnly: true }
            {{- end }}
            {{- if $databaseCa }}
            - { name: database-ca, mountPath: /etc/metad-database-ca, readOnly: true }
            {{- end }}
            {{- if $extraCa }}
            - { name: extra-ca, mountPath: /etc/metad-extra-ca, readOnly: true }
            {{- end }}
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: tmp
          emptyDir: {}
        - name: secrets
          secret:
            secretName: {{ quote .Values.secrets.node }}
            defaultMode: 288 # 0440
            items:
              {{- if include "metad.usesNkey" . }}
              - { key: nats.nk, path: nats.nk }
              {{- else }}
              - { key: nats.creds, path: nats.creds }
              {{- end }}
              - { key: tokens.yml, path: tokens.yml }
              {{- if (.Values.buckets | default dict).ownCredentials }}
              - { key: buckets.creds, path: buckets.creds }
              {{- end }}
        {{- with .Values.secrets.tls }}
        - name: tls
          secret:
            secretName: {{ quote . }}
            defaultMode: 288
            items:
              - { key: tls.crt, path: tls.crt }
              - { key: tls.key, path: tls.key }
              {{- if include "metad.tlsCa" $ }}
              - { key: ca.crt, path: ca.crt }
              {{- end }}
        {{- end }}
        {{- with .Values.secrets.fieldKeys }}
        - name: field-keys
          secret:
            secretName: {{ quote . }}
            defaultMode: 288
            # A node without its keys still serves every request that needs no key.
            optional: true
            items:
              - { key: field-keys, path: field-keys }
        {{- end }}
        {{- with $databaseCa }}
        - name: database-ca
          {{ . }}
        {{- end }}
        {{- with $extraCa }}
        - name: extra-ca
          {{ . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOncePod]
        {{- with .Values.storage.class }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage.size }} }
