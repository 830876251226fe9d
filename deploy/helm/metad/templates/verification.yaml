{{- if (.Values.verification | default dict).enabled }}
{{- $labels := dict "app.kubernetes.io/name" "metad-verify" "app.kubernetes.io/instance" .Release.Name }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-verify
  labels: {{ toJson $labels }}
spec:
  schedule: {{ .Values.verification.schedule | default "15 3 * * *" | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 1
      template:
        metadata:
          labels: {{ toJson $labels }}
          {{- with .Values.backup.podAnnotations }}
          annotations:
            {{- toYaml . | nindent 12 }}
          {{- end }}
        spec:
          # Kubernetes keeps the pod of a failed run, whose log lists the differences.
          restartPolicy: Never
          {{- include "metad.pod" . | nindent 10 }}
          containers:
            - name: verify
              image: {{ include "metad.image" . }}
              imagePullPolicy: {{ .Values.image.pullPolicy }}
              command: [sh, -c, '{{ if ne .Values.tables "none" }}metactl projection verify --all && {{ end }}metactl check digest']
              env:
                {{- include "metad.jobEnv" . | nindent 16 }}
              resources:
                requests: { cpu: 100m, memory: 128Mi }
                limits: { memory: 512Mi }
              {{- include "metad.container" . | nindent 14 }}
              volumeMounts:
                {{- include "metad.jobMounts" . | nindent 16 }}
          volumes:
            {{- include "metad.jobVolumes" . | nindent 12 }}
{{- end }}
