{{- if .Values.backup.enabled }}
{{- $isS3 := hasPrefix "s3://" .Values.backup.place }}
{{- if not .Values.backup.existingClaim }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ .Release.Name }}-backup
  labels: {{ include "metad.backup" . }}
  # Keep the backups when the release is uninstalled, or no longer has this claim.
  annotations:
    helm.sh/resource-policy: keep
    {{- include "metad.claimProtection" . | nindent 4 }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.storage.class }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests: { storage: {{ .Values.backup.size }} }
---
{{- end }}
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
      {{- include "metad.jobLimits" (list . 3) | nindent 6 }}
      template:
        metadata:
          {{- include "metad.jobMetadata" (list . "metad-backup") | nindent 10 }}
        spec:
          # A fixed host name lets a run take over the lock file of a run that was killed.
          hostname: {{ .Release.Name }}-backup
          {{- with .Values.backup.serviceAccount }}
          serviceAccountName: {{ quote . }}
          {{- end }}
          {{- include "metad.scheduledPod" . | nindent 10 }}
          containers:
            - name: backup
              image: {{ include "metad.image" . }}
              imagePullPolicy: {{ .Values.image.pullPolicy }}
              command: [sh, -c, 'metactl backup create{{ with .Values.backup.keep }} --keep {{ . }}{{ end }} && metactl backup verify']
              env:
                - { name: METAD_BACKUP, value: {{ .Values.backup.place | quote }} }
                {{- if and $isS3 (not .Values.backup.settings.METAD_BACKUP_STAGING) }}
                - { name: METAD_BACKUP_STAGING, value: /backup/staging }
                {{- end }}
                {{- include "metad.jobEnv" . | nindent 16 }}
              {{- include "metad.jobResources" (list .Values.backup.resources "256Mi" "1Gi") | nindent 14 }}
              {{- include "metad.container" . | nindent 14 }}
              volumeMounts:
                - { name: backup, mountPath: /backup }
                {{- if $isS3 }}
                # The verification downloads the backup into a temporary directory.
                - { name: tmp, mountPath: /tmp }
                {{- end }}
                {{- include "metad.jobMounts" . | nindent 16 }}
          volumes:
            - name: backup
              persistentVolumeClaim: { claimName: {{ include "metad.backupClaim" . | quote }} }
            {{- if $isS3 }}
            - name: tmp
              emptyDir: {}
            {{- end }}
            {{- include "metad.jobVolumes" . | nindent 12 }}
{{- end }}
