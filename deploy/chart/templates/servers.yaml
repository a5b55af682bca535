{{- $bootstrap := ne (toJson .Values.bootstrap) "false" }}
{{- $name := include "coxswain.setName" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{ include "coxswain.selector" . }}
# These settings only bootstrap a new cluster. A pod that joins later picks an unused ID.
data:
  {{- range splitList " " (include "coxswain.ordinals" .) }}
  {{- if and $bootstrap (le (int .) (int $.Values.replicas)) }}
  {{ $name }}-{{ . }}.yaml: "{id: {{ . }}, members: '{{ include "coxswain.members" $ }}'}"
  {{- else }}
  {{ $name }}-{{ . }}.yaml: "{id: {{ . }}, join: true}"
  {{- end }}
  {{- end }}
---
# {{ $name }}-rollout records here that the cluster was formed. Servers that have all lost their
# volumes then wait for a restore. Declaring data would let an upgrade erase the record.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-formed
  labels: {{ include "coxswain.selector" . }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{ include "coxswain.selector" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "coxswain.selector" . }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ include "coxswain.selector" . }}
  annotations: {coxswain.io/checksum: {{ include "coxswain.checksum" . }}}
spec:
  serviceName: {{ $name }}
  replicas: {{ ternary 0 .Values.replicas .Values.stopped }}
  ordinals: {start: 1}
  # No server is ready until a majority runs, so the pods must start together.
  podManagementPolicy: Parallel
  # A RollingUpdate can delete a pod while another is down. {{ $name }}-rollout replaces them instead.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {{ include "coxswain.selector" . }}
  template:
    {{- include "coxswain.serverPod" . | nindent 4 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ .Values.storage.size }}}}
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
