{{/*
helm upgrade --reuse-values ignores values.yaml, so a value that an earlier chart lacked needs a
default in the templates too.
*/}}

{{/*
The StatefulSet's name, and the prefix of all others. Changing it abandons the volumes, so a subchart
keeps the release's name too. A parent chart called coxswain would override a template with the
usual name, coxswain.fullname.
*/}}
{{- define "coxswain.setName" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{/*
The servers' selector cannot change, so coxswain.setName is its only label. Other pods of the
release must not match it.
*/}}
{{- define "coxswain.selector" -}}
{app.kubernetes.io/name: {{ include "coxswain.setName" . }}}
{{- end }}

{{/* The numbers of all pods that can exist, so that scaling changes no permission or certificate. */}}
{{- define "coxswain.ordinals" -}}
1 2 3 4 5 6 7
{{- end }}

{{/* A scalar value as text. Helm would print a large number with an exponent. */}}
{{- define "coxswain.text" -}}
{{ if kindIs "string" . }}{{ . }}{{ else if not (kindIs "invalid" .) }}{{ toJson . }}{{ end }}
{{- end }}

{{/* The initial members. */}}
{{- define "coxswain.members" -}}
{{- range $i := until (int .Values.replicas) -}}
{{ if $i }},{{ end }}{{ add1 $i }}={{ include "coxswain.setName" $ }}-{{ add1 $i }}.{{ include "coxswain.setName" $ }}:7182
{{- end -}}
{{- end }}

{{- define "coxswain.tlsSecret" -}}
{{ .Values.tls.secretName | default (print (include "coxswain.setName" .) "-tls") }}
{{- end }}

{{- define "coxswain.backupClaim" -}}
{{ .Values.backup.existingClaim | default (print (include "coxswain.setName" .) "-backups") }}
{{- end }}

{{/* Pod fields shared by all pods. With coxswain.container they meet the restricted standard. */}}
{{- define "coxswain.pod" -}}
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{- define "coxswain.container" -}}
image: {{ .Values.image.repository }}{{ with include "coxswain.text" .Values.image.tag }}:{{ . }}{{ end }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The identity of cox in a pod, and of requests to the admin ports. */}}
{{- define "coxswain.operatorEnv" -}}
- {name: COX_CA, value: /tls/ca.pem}
- {name: COX_CERT, value: /tls/client-operator.pem}
- {name: COX_KEY, value: /tls/client-operator.key}
{{- end }}

{{/* The files of coxswain.operatorEnv, as a source of a projected volume. */}}
{{- define "coxswain.operatorFiles" -}}
- secret:
    {{- if .Values.tls.certManager.enabled }}
    name: {{ include "coxswain.setName" . }}-operator
    items:
      - {key: ca.crt, path: ca.pem}
      - {key: tls.crt, path: client-operator.pem}
      - {key: tls.key, path: client-operator.key}
    {{- else }}
    name: {{ include "coxswain.tlsSecret" . }}
    items:
      - {key: ca.pem, path: ca.pem}
      - {key: client-operator.pem, path: client-operator.pem}
      - {key: client-operator.key, path: client-operator.key}
    {{- end }}
{{- end }}

{{/* Identifies the StatefulSet's desired state, so that each change starts a new rollout pod. */}}
{{- define "coxswain.checksum" -}}
{{ print (include "coxswain.serverPod" .) .Values.replicas .Values.stopped | sha256sum | trunc 16 | quote }}
{{- end }}
