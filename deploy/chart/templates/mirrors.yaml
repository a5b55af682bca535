{{- $name := include "coxswain.setName" . }}
{{- range $key, $mirror := .Values.mirrors }}
{{- if ne (toJson $mirror.enabled) "false" }}
{{- $labels := dict "app.kubernetes.io/name" (print $name "-mirror") "coxswain.io/mirror" $key | toJson }}
{{- $args := list "--waitforconnection" "mirror" "run" .path "--from" .from }}
{{- if .secretName }}
{{- $args = concat $args (list "--from-ca" "/source/ca.crt" "--from-cert" "/source/tls.crt" "--from-key" "/source/tls.key") }}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-mirror-{{ $key }}
  labels: {{ include "coxswain.selector" $ }}
spec:
  replicas: {{ ternary 0 1 $.Values.stopped }}
  # The Deployment then counts as available without its pod. The servers report a failed mirror.
  strategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 1}}
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      automountServiceAccountToken: false
      {{- include "coxswain.pod" $ | nindent 6 }}
      containers:
        - name: mirror
          {{- include "coxswain.container" $ | nindent 10 }}
          command: [/bin/cox]
          {{- /* Kubernetes expands $(NAME). */}}
          args: {{ concat $args (.extraArgs | default list) | toJson | replace "$" "$$" }}
          env:
            - {name: COXSWAIN_SERVERS, value: "{{ $name }}-client:7181"}
            {{- include "coxswain.operatorEnv" $ | nindent 12 }}
            {{- range .extraEnv }}
            - {{ toJson . }}
            {{- end }}
          {{- with .resources }}
          resources: {{ toJson . }}
          {{- else }}
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 256Mi}}
          {{- end }}
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- if .secretName }}
            - {name: source, mountPath: /source, readOnly: true}
            {{- end }}
      volumes:
        - name: tls
          projected:
            defaultMode: 0440
            sources:
              {{- include "coxswain.operatorFiles" $ | nindent 14 }}
        {{- with .secretName }}
        - name: source
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
{{- end }}
{{- end }}
