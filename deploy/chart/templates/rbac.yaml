{{- $pods := regexReplaceAll "[0-9]" (include "coxswain.ordinals" .) (print (include "coxswain.setName" .) "-$0") | replace " " ", " }}
{{- range $account := list (include "coxswain.setName" .) (print (include "coxswain.setName" .) "-rollout") }}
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
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ include "coxswain.setName" $ }}], verbs: [get]}
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [{{ $pods }}]
  {{- if eq $account (include "coxswain.setName" $) }}
    verbs: [get]
  {{- else }}
    verbs: [get, delete]
  - apiGroups: [""]
    resources: [pods/eviction]
    resourceNames: [{{ $pods }}]
    verbs: [create]
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ include "coxswain.setName" $ }}-formed], verbs: [get, patch]}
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
