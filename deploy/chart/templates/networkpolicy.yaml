{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "coxswain.setName" . }}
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
        - podSelector: {matchLabels: {app.kubernetes.io/name: {{ include "coxswain.setName" . }}-rollout}}
        {{- range .Values.networkPolicy.admin }}
        - {{ toJson . }}
        {{- end }}
    {{- if and .Values.monitoring.queues .Values.networkPolicy.admin }}
    - ports: [{port: 7184}]
      from: {{ toJson .Values.networkPolicy.admin }}
    {{- end }}
    {{- if .Values.mirrors }}
    - ports: [{port: 7181}]
      from:
        - podSelector: {matchLabels: {app.kubernetes.io/name: {{ include "coxswain.setName" . }}-mirror}}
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
