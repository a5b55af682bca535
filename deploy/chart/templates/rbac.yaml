{{- $pods := regexReplaceAll "[0-9]" (include "coxswain.ordinals" .) (print .Release.Name "-$0") | replace " " ", " }}
{{- range $account := list .Release.Name (print .Release.Name "-rollout") }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $account }}
  labels: {{ include "coxswain.selector" $ }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $account }}
  labels: {{ include "coxswain.selector" $ }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $.Release.Name }}], verbs: [get]}
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [{{ $pods }}]
  {{- if eq $account $.Release.Name }}
    verbs: [get]
  {{- else }}
    verbs: [get, delete]
  - apiGroups: [""]
    resources: [pods/eviction]
    resourceNames: [{{ $pods }}]
    verbs: [create]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $account }}
  labels: {{ include "coxswain.selector" $ }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $account }}}
subjects: [{kind: ServiceAccount, name: {{ $account }}}]
{{- end }}
