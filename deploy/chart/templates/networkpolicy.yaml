{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "coxswain.selector" . }}
spec:
  podSelector:
    matchLabels: {{ include "coxswain.selector" . }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {matchLabels: {{ include "coxswain.selector" . }}}
    - ports: [{port: 7183}]
      from:
        - podSelector: {matchLabels: {app.kubernetes.io/name: {{ .Release.Name }}-rollout}}
        {{- range .Values.networkPolicy.admin }}
        - {{ toJson . }}
        {{- end }}
    {{- /* A rule with an empty list of peers would admit everyone. */}}
    {{- with .Values.networkPolicy.clients }}
    - from: {{ toJson . }}
      ports:
        - {port: 7181}
        - {port: 7184}
        - {port: 2181}
        {{- if $.Values.etcd }}
        - {port: 2379}
        {{- end }}
        {{- range $.Values.networkPolicy.extraPorts }}
        - {{ toJson . }}
        {{- end }}
    {{- end }}
{{- end }}
