{{- $name := include "coxswain.setName" . }}
{{- $labels := merge (dict "app.kubernetes.io/name" $name) .Values.monitoring.labels }}
{{- if .Values.monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
spec:
  selector:
    matchLabels: {{ include "coxswain.selector" . }}
  podMetricsEndpoints:
    {{- range $port := ternary (list "admin" "http") (list "admin") (eq (toJson .Values.monitoring.queues) "true") }}
    - port: {{ $port }}
      {{- if eq $port "http" }}
      path: /v1/queues
      params: {format: [prometheus]}
      {{- end }}
      scheme: https
      relabelings:
        - {targetLabel: job, replacement: {{ eq $port "http" | ternary "coxswain-queues" "coxswain" }}}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      tlsConfig:
        serverName: {{ $name }}-client.{{ $.Release.Namespace }}.svc
        {{- if $.Values.tls.certManager.enabled }}
        ca: {secret: {name: {{ $name }}-prometheus, key: ca.crt}}
        cert: {secret: {name: {{ $name }}-prometheus, key: tls.crt}}
        keySecret: {name: {{ $name }}-prometheus, key: tls.key}
        {{- else }}
        ca: {secret: {name: {{ include "coxswain.tlsSecret" $ }}, key: ca.pem}}
        cert: {secret: {name: {{ include "coxswain.tlsSecret" $ }}, key: client-prometheus.pem}}
        keySecret: {name: {{ include "coxswain.tlsSecret" $ }}, key: client-prometheus.key}
        {{- end }}
    {{- end }}
{{- end }}
{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
spec:
  {{- $alerts := required "files/alerts.yml is missing" (.Files.Get "files/alerts.yml") | fromYaml }}
  {{- if .Values.monitoring.podMonitor }}
  {{- /* All releases share the job, so another release's servers would hide an outage. */}}
  {{- $servers := printf "namespace=%q,instance=~\"%s-[0-9]\"" .Release.Namespace $name }}
  {{- $owner := dict "namespace" .Release.Namespace "statefulset" $name }}
  {{- $group := first $alerts.groups }}
  {{- range $group.rules }}
  {{- if eq .alert "CoxswainOutage" }}
  {{- $_ := set . "expr" (replace "}" (print "," $servers "}") .expr) }}
  {{- $_ := merge .labels $owner }}
  {{- end }}
  {{- end }}
  {{- /* The servers cannot know of a mirror that never reaches them. A spare has the same path. */}}
  {{- $roots := dict }}
  {{- range .Values.mirrors }}
  {{- if ne (toJson .enabled) "false" }}
  {{- $_ := set $roots .path true }}
  {{- end }}
  {{- end }}
  {{- if $roots }}
  {{- $_ := set $group "rules" (append $group.rules (dict
    "alert" "CoxswainMirrorMissing"
    "expr" (printf "max(sum by (instance) (coxswain_mirrors{state!=\"promoted\",%s})) < %d" $servers (len $roots))
    "for" "5m"
    "labels" (merge (dict "severity" "warning") $owner)
    "annotations" (dict
      "summary" "An enabled mirror has no standby"
      "description" "It has never applied a batch, or was promoted. Check the mirror's log, or fail back."
      "runbook_url" "https://github.com/coxswain-io/coxswain/blob/main/docs/alerts.md#coxswainmirrormissing"))) }}
  {{- end }}
  {{- end }}
  {{- toYaml $alerts | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  labels: {{ merge (dict "grafana_dashboard" "1") $labels | toJson }}
data:
  coxswain.json: {{ required "files/grafana.json is missing" (.Files.Get "files/grafana.json") | quote }}
{{- end }}
