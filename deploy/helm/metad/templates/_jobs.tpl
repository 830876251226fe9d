{{- /* Returns the metadata of a job's pod. The arguments are the context and the pod's app.kubernetes.io/name. */}}
{{- define "metad.jobMetadata" -}}
labels: {{ include "metad.podLabels" . }}
{{- with (index . 0).Values.backup.podAnnotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- /*
Returns the limits of a scheduled job. The arguments are the context and the number of retries.
Kubernetes deletes the running pod and its log at a job's deadline, but keeps a pod that has passed
its own. So each pod has the deadline, and the job's later one only ends a pod that never starts.
*/}}
{{- define "metad.jobLimits" -}}
{{- $retries := index . 1 -}}
backoffLimit: {{ $retries }}
{{- with (index . 0).Values.backup.deadlineSeconds }}
activeDeadlineSeconds: {{ mul (add $retries 1) (add . 120) }}
{{- end }}
{{- end }}
{{- define "metad.scheduledPod" -}}
# Kubernetes keeps the pod and the log of a failed run only if it does not restart the container.
restartPolicy: Never
{{- with .Values.backup.deadlineSeconds }}
activeDeadlineSeconds: {{ int . }}
{{- end }}
{{ include "metad.pod" . }}
{{- end }}
{{- /* Returns a container's resources. The arguments are the given ones, and the default memory request and limit. */}}
{{- define "metad.jobResources" -}}
{{- $default := dict "requests" (dict "cpu" "100m" "memory" (index . 1)) "limits" (dict "memory" (index . 2)) -}}
resources: {{ index . 0 | default $default | toJson }}
{{- end }}
{{- /* The variables, mounts and volumes with which a job reaches the broker. */}}
{{- define "metad.jobEnv" -}}
- { name: NATS_URL, value: {{ .Values.nats.url | quote }} }
{{- if include "metad.usesNkey" . }}
- { name: NATS_NKEY, value: /etc/metad/operator.nk }
{{- else }}
- { name: NATS_CREDS, value: /etc/metad/operator.creds }
{{- end }}
{{- if include "metad.tlsCa" . }}
- { name: NATS_TLS_CA, value: /etc/metad-tls/ca.crt }
{{- end }}
{{- if and (include "metad.authority" (list .Values "extraCa")) (not .Values.backup.settings.NODE_EXTRA_CA_CERTS) }}
- { name: NODE_EXTRA_CA_CERTS, value: /etc/metad-extra-ca/ca.crt }
{{- end }}
{{- /* With a misspelt METAD_BACKUP_SECRET, the job would succeed without the secret. */}}
{{- $known := list "METAD_BACKUP" "METAD_BACKUP_SECRET" "METAD_BACKUP_STAGING" "METAD_BROKER_ROLE" "METAD_NAMESPACE" "METAD_SUBJECT_PREFIX" "METAD_USER" "NATS_URL" "NATS_URL_FILE" "NATS_CONTEXT" "NATS_CREDS" "NATS_NKEY" "NATS_INBOX_PREFIX" "NATS_TLS_CA" "NATS_TLS_CERT" "NATS_TLS_KEY" "NATS_TLS_HANDSHAKE_FIRST" "NATS_TLS_STRICT_HOST" }}
{{- range $name, $value := .Values.backup.settings }}
{{- if and (regexMatch "^(METAD|NATS)_" $name) (not (has $name $known)) }}
{{- fail (printf "backup.settings.%s is not a setting of the jobs; the known names are %s" $name (join ", " $known)) }}
{{- end }}
- { name: {{ quote $name }}, value: {{ quote $value }} }
{{- end }}
{{- end }}
{{- define "metad.jobMounts" -}}
- { name: secrets, mountPath: /etc/metad, readOnly: true }
{{- if include "metad.tlsCa" . }}
- { name: tls, mountPath: /etc/metad-tls, readOnly: true }
{{- end }}
{{- if include "metad.authority" (list .Values "extraCa") }}
- { name: extra-ca, mountPath: /etc/metad-extra-ca, readOnly: true }
{{- end }}
{{- end }}
{{- define "metad.jobVolumes" -}}
- name: secrets
  secret: { secretName: {{ quote .Values.backup.secret }} }
{{- with include "metad.tlsCa" . }}
- name: tls
  secret: { secretName: {{ quote . }}, items: [{ key: ca.crt, path: ca.crt }] }
{{- end }}
{{- with include "metad.authority" (list .Values "extraCa") }}
- name: extra-ca
  {{ . }}
{{- end }}
{{- end }}
