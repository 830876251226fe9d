{{- if (.Values.verification | default dict).enabled }}
{{- $labels := dict "app.kubernetes.io/name" "metad-verify" "app.kubernetes.io/instance" .Release.Name }}
{{- $nightly := dict "name" "verify" "schedule" (.Values.verification.schedule | default "15 3 * * *") "command" "metactl check digest" }}
{{- $jobs := list $nightly }}
{{- if ne .Values.tables "none" }}
{{- $scope := "--all" }}
{{- $quiet := .Values.verification.quiet | default false | ternary " --quiet" "" }}
{{- with .Values.verification.fullSchedule }}
{{- $scope = "--current" }}
{{- $jobs = append $jobs (dict "name" "full" "schedule" . "command" (print "metactl projection verify --all" $quiet)) }}
{{- end }}
{{- $_ := set $nightly "command" (printf "metactl projection verify %s%s && %s" $scope $quiet $nightly.command) }}
{{- end }}
{{- range $jobs }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $.Release.Name }}-{{ .name }}
  labels: {{ toJson $labels }}
spec:
  schedule: {{ quote .schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 1
      template:
        metadata:
          labels: {{ toJson $labels }}
          {{- with $.Values.backup.podAnnotations }}
          annotations:
            {{- toYaml . | nindent 12 }}
          {{- end }}
        spec:
          # Kubernetes keeps the pod of a failed run, whose log lists the differences.
          restartPolicy: Never
          {{- include "metad.pod" $ | nindent 10 }}
          containers:
            - name: verify
              image: {{ include "metad.image" $ }}
              imagePullPolicy: {{ $.Values.image.pullPolicy }}
              command: [sh, -c, '{{ .command }}']
              env:
                {{- include "metad.jobEnv" $ | nindent 16 }}
              resources:
                requests: { cpu: 100m, memory: 128Mi }
                limits: { memory: 512Mi }
              {{- include "metad.container" $ | nindent 14 }}
              volumeMounts:
                {{- include "metad.jobMounts" $ | nindent 16 }}
          volumes:
            {{- include "metad.jobVolumes" $ | nindent 12 }}
{{- end }}
{{- end }}
