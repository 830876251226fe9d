{{- /* Returns what identifies a restore. The ConfigMap in restore.yaml records it. */}}
{{- define "metad.restoreRecord" -}}
{{- $restore := .Values.restore | default dict -}}
from: {{ $restore.from | default "" | quote }}
flags: {{ $restore.flags | default list | join " " | quote }}
storage: {{ include "metad.storageName" . }}
{{- end }}
{{- /* Returns the job that restores the first node. The hook creates it, so that it runs only once. */}}
{{- define "metad.restoreJob" -}}
{{- $from := .Values.restore.from }}
{{- $usesVolume := or (hasPrefix "/" $from) (hasPrefix "/backup" (.Values.backup.settings.TMPDIR | default "")) }}
{{- /* A server with its own rules can need any of the nodes' settings. */}}
{{- $env := include "metad.allSettings" . | fromYaml }}
{{- range include "metad.jobEnv" . | fromYamlArray }}
{{- $_ := set $env .name .value }}
{{- end }}
{{- $args := list "restore" $from "--node" (print .Release.Name "-0") "--members" (include "metad.podNames" (list . .Values.replicas)) -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-restore
  labels: { app.kubernetes.io/name: metad-restore, app.kubernetes.io/instance: {{ quote .Release.Name }} }
spec:
  backoffLimit: 0
  template:
    metadata:
      {{- include "metad.jobMetadata" (list . "metad-restore") | nindent 6 }}
    spec:
      # A fixed host name lets a run take over the lock file of a run that was killed.
      hostname: {{ .Release.Name }}-0
      restartPolicy: Never
      {{- with .Values.backup.serviceAccount }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- include "metad.pod" . | nindent 6 }}
      containers:
        - name: restore
          image: {{ include "metad.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: {{ concat $args (.Values.restore.flags | default list | toStrings) | toJson }}
          env:
            {{- range $name, $value := $env }}
            - { name: {{ quote $name }}, value: {{ quote $value }} }
            {{- end }}
          resources: {{ toJson .Values.resources }}
          {{- include "metad.container" . | nindent 10 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            {{- if $usesVolume }}
            - { name: backup, mountPath: /backup }
            {{- end }}
            {{- if .Values.secrets.fieldKeys }}
            - { name: field-keys, mountPath: /etc/metad-field-keys, readOnly: true }
            {{- end }}
            {{- include "metad.jobMounts" . | nindent 12 }}
      volumes:
        - name: data
          persistentVolumeClaim: { claimName: {{ include "metad.storageName" . }}-{{ .Release.Name }}-0 }
        - name: tmp
          emptyDir: {}
        {{- if $usesVolume }}
        - name: backup
          persistentVolumeClaim: { claimName: {{ include "metad.backupClaim" . | quote }} }
        {{- end }}
        {{- if .Values.secrets.fieldKeys }}
        - name: field-keys
          {{- include "metad.fieldKeysVolume" . | nindent 10 }}
        {{- end }}
        {{- include "metad.jobVolumes" . | nindent 8 }}
{{- end }}
{{- /* Returns the input of files/hook/restore.mjs. */}}
{{- define "metad.restorePlan" -}}
{{- if and .Values.backup.enabled (eq (clean .Values.restore.from) (clean .Values.backup.place)) }}
{{- fail "a restored cluster cannot continue the backup in restore.from, so give backup.place a new folder" }}
{{- end -}}
record: {{ include "metad.restoreRecord" . | fromYaml | toJson }}
backupPlace: {{ ternary .Values.backup.place "" .Values.backup.enabled | quote }}
claim:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    name: {{ include "metad.storageName" . }}-{{ .Release.Name }}-0
    labels: {{ include "metad.chosen" . }}
    annotations:
      {{- include "metad.claimProtection" . | nindent 6 }}
  spec:
    {{- include "metad.nodeClaim" . | nindent 4 }}
otherClaims: [{{ range untilStep 1 (int .Values.replicas) 1 }}{{ include "metad.storageName" $ }}-{{ $.Release.Name }}-{{ . }}, {{ end }}]
job:
  {{- include "metad.restoreJob" . | nindent 2 }}
{{- end }}
