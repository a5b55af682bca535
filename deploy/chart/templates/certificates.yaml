{{- with .Values.tls.certManager }}
{{- if .enabled }}
{{- $name := include "coxswain.setName" $ }}
{{- $pods := list }}
{{- range splitList " " (include "coxswain.ordinals" $) }}
{{- $pods = append $pods (printf "%s-%s.%s" $name . $name) }}
{{- end }}
{{- $hosts := .dnsNames }}
{{- $domain := .clusterDomain }}
{{- range append $pods (print $name "-client") }}
{{- $qualified := print . "." $.Release.Namespace }}
{{- $hosts = concat $hosts (list . $qualified (print $qualified ".svc") (print $qualified ".svc." $domain)) }}
{{- end }}
{{- $issuer := .issuerRef | default (dict "name" (print $name "-ca")) }}
{{- $certificates := dict
  "server" (dict "issuerRef" $issuer "dnsNames" $hosts "usages" (list "digital signature" "server auth"))
  "raft" (dict "issuerRef" (dict "name" (print $name "-raft-ca")) "dnsNames" $pods "usages" (list "digital signature" "server auth" "client auth"))
  "operator" (dict "issuerRef" $issuer "commonName" "operator" "usages" (list "digital signature" "client auth")) }}
{{- if $.Values.monitoring.podMonitor }}
{{- $_ := set $certificates "prometheus" (dict "issuerRef" $issuer "commonName" "prometheus" "usages" (list "digital signature" "client auth")) }}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-self-signed
  labels: {{ include "coxswain.selector" $ }}
spec:
  selfSigned: {}
{{- /* A Raft certificate grants full access, so its CA is never shared. */}}
{{- range ternary (list "ca" "raft-ca") (list "raft-ca") (empty .issuerRef) }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-{{ . }}
  labels: {{ include "coxswain.selector" $ }}
spec:
  secretName: {{ $name }}-{{ . }}
  issuerRef: {name: {{ $name }}-self-signed}
  isCA: true
  commonName: {{ $name }}-{{ . }}
  duration: 87600h
  # A new CA key would invalidate all certificates at once.
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-{{ . }}
  labels: {{ include "coxswain.selector" $ }}
spec:
  ca: {secretName: {{ $name }}-{{ . }}}
{{- end }}
{{- range $role, $spec := $certificates }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-{{ $role }}
  labels: {{ include "coxswain.selector" $ }}
spec:
  secretName: {{ $name }}-{{ $role }}
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
