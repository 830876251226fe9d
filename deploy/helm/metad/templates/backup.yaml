{{- if .Values.backup.enabled }}
{{- $isS3 := hasPrefix "s3://" .Values.backup.place }}
{{- $extraCa := include "metad.authority" (list .Values "extraCa") }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ .Release.Name }}-backup
  labels: {{ include "metad.backup" . }}
  # Keep the backups when the release is uninstalled.
  annotations: { helm.sh/resource-policy: keep }
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.storage.class }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests: { storage: {{ .Values.backup.size }} }
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-backup
  labels: {{ include "metad.backup" . }}
spec:
  schedule: '{{ .Values.backup.schedule }}'
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        metadata:
          labels: {{ include "metad.backup" . }}
          {{- with .Values.backup.podAnnotations }}
          annotations:
            {{- toYaml . | nindent 12 }}
          {{- end }}
        spec:
          # A fixed host name lets a run take over the lock file of a run that was killed.
          hostname: {{ .Release.Name }}-backup
          restartPolicy: OnFailure
          {{- with .Values.backup.serviceAccount }}
          serviceAccountName: {{ quote . }}
          {{- end }}
          {{- include "metad.pod" . | nindent 10 }}
          containers:
            - name: backup
              image: {{ include "metad.image" . }}
              imagePullPolicy: {{ .Values.image.pullPolicy }}
              command: [sh, -c, 'metactl backup create{{ with .Values.backup.keep }} --keep {{ . }}{{ end }} && metactl backup verify']
              env:
                - { name: METAD_BACKUP, value: {{ .Values.backup.place | quote }} }
                - { name: NATS_URL, value: {{ .Values.nats.url | quote }} }
                - { name: NATS_CREDS, value: /etc/metad/operator.creds }
                {{- if .Values.secrets.tls }}
                - { name: NATS_TLS_CA, value: /etc/metad-tls/ca.crt }
                {{- end }}
                {{- if and $extraCa (not .Values.backup.settings.NODE_EXTRA_CA_CERTS) }}
                - { name: NODE_EXTRA_CA_CERTS, value: /etc/metad-extra-ca/ca.crt }
                {{- end }}
                {{- if and $isS3 (not .Values.backup.settings.METAD_BACKUP_STAGING) }}
                - { name: METAD_BACKUP_STAGING, value: /backup/staging }
                {{- end }}
                {{- range $name, $value := .Values.backup.settings }}
                - { name: {{ quote $name }}, value: {{ quote $value }} }
                {{- end }}
              resources:
                requests: { cpu: 100m, memory: 256Mi }
                limits: { memory: 1Gi }
              {{- include "metad.container" . | nindent 14 }}
              volumeMounts:
                - { name: backup, mountPath: /backup }
                {{- if $isS3 }}
                # The verification downloads the backup into a temporary directory.
                - { name: tmp, mountPath: /tmp }
                {{- end }}
                - { name: secrets, mountPath: /etc/metad, readOnly: true }
                {{- if .Values.secrets.tls }}
                - { name: tls, mountPath: /etc/metad-tls, readOnly: true }
                {{- end }}
                {{- if $extraCa }}
                - { name: extra-ca, mountPath: /etc/metad-extra-ca, readOnly: true }
                {{- end }}
          volumes:
            - name: backup
              persistentVolumeClaim: { claimName: {{ .Release.Name }}-backup }
            {{- if $isS3 }}
            - name: tmp
              emptyDir: {}
            {{- end }}
            - name: secrets
              secret: { secretName: {{ quote .Values.backup.secret }} }
            {{- with .Values.secrets.tls }}
            - name: tls
              secret: { secretName: {{ quote . }}, items: [{ key: ca.crt, path: ca.crt }] }
            {{- end }}
            {{- with $extraCa }}
            - name: extra-ca
              {{ . }}
            {{- end }}
{{- end }}
