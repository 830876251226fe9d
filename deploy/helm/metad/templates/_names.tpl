{{- define "metad.chosen" -}}
{ app.kubernetes.io/name: metad, app.kubernetes.io/instance: {{ quote .Release.Name }} }
{{- end }}
{{- define "metad.backup" -}}
{ app.kubernetes.io/name: metad-backup, app.kubernetes.io/instance: {{ quote .Release.Name }} }
{{- end }}
{{- define "metad.image" -}}
{{ .Values.image.repository }}{{ with .Values.image.digest }}@{{ . }}{{ else }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ end }}
{{- end }}
{{- /* Returns the labels of a pod. The arguments are the context and the pod's app.kubernetes.io/name. */}}
{{- define "metad.podLabels" -}}
{{- $root := index . 0 }}
{{- $own := dict "app.kubernetes.io/name" (index . 1) "app.kubernetes.io/instance" $root.Release.Name }}
{{- $further := $root.Values.podLabels | default dict }}
{{- range $name, $_ := $own }}
{{- if hasKey $further $name }}
{{- fail (printf "podLabels cannot contain %s, which the chart sets" $name) }}
{{- end }}
{{- end }}
{{- merge $own $further | toJson }}
{{- end }}
{{- define "metad.storageName" -}}
{{ .Values.storage.name | default "data" }}
{{- end }}
{{- define "metad.nodeClaim" -}}
accessModes: [ReadWriteOncePod]
{{- with .Values.storage.class }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: { storage: {{ .Values.storage.size }} }
{{- end }}
{{- /* Returns the annotations with which Argo CD keeps a claim that it does not expect, and stays in sync. */}}
{{- define "metad.claimProtection" -}}
argocd.argoproj.io/sync-options: Prune=false,Delete=false
argocd.argoproj.io/compare-options: IgnoreExtraneous
{{- end }}
{{- define "metad.backupClaim" -}}
{{ .Values.backup.existingClaim | default (print .Release.Name "-backup") }}
{{- end }}
{{- /* Returns the names of the first pods, separated by commas. The arguments are the context and their number. */}}
{{- define "metad.podNames" -}}
{{- $root := index . 0 }}
{{- range until (int (index . 1)) }}{{ if . }},{{ end }}{{ $root.Release.Name }}-{{ . }}{{ end }}
{{- end }}
{{- define "metad.fieldKeysVolume" -}}
secret:
  secretName: {{ quote .Values.secrets.fieldKeys }}
  defaultMode: 288
  # A node without its keys still serves every request that needs no key.
  optional: true
  items:
    - { key: field-keys, path: field-keys }
{{- end }}
{{- define "metad.pod" -}}
automountServiceAccountToken: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - { name: {{ quote . }} }
  {{- end }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  runAsNonRoot: true
  {{- if not .Values.assignedUser }}
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  {{- end }}
  # Without this, Kubernetes makes the data files accessible to the group again at every start.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- end }}
{{- define "metad.container" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}
{{- /*
Returns the source of the volume for an authority, or nothing if none is configured. The arguments
are the values and the authority's name in them. `helm upgrade --reuse-values` can leave that absent.
*/}}
{{- define "metad.authority" -}}
{{- $name := index . 1 }}
{{- with get (index . 0) $name }}
{{- $items := printf "items: [{ key: %q, path: ca.crt }]" (.key | default "ca.crt") }}
{{- if and .secret .configMap }}
{{- fail (printf "%s takes a secret or a configMap, but not both" $name) }}
{{- else if .secret -}}
secret: { secretName: {{ quote .secret }}, {{ $items }} }
{{- else if .configMap -}}
configMap: { name: {{ quote .configMap }}, {{ $items }} }
{{- end }}
{{- end }}
{{- end }}
{{- /* Returns the name of the TLS Secret if it has the broker's authority, or nothing. */}}
{{- define "metad.tlsCa" -}}
{{- if not .Values.secrets.tlsWithoutCa }}{{ .Values.secrets.tls | default "" }}{{ end }}
{{- end }}
{{- /* Returns a non-empty text if the pods log in to the broker with NKey seeds. */}}
{{- define "metad.usesNkey" -}}
{{- if eq (.Values.nats.login | default "creds") "nkey" }}true{{ end }}
{{- end }}
