{{- $name := print (include "coxswain.setName" .) "-rollout" -}}
# Replaces outdated servers one at a time. It is ready while all are up to date and healthy, which
# is what helm --wait and kubectl rollout status wait for.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{ include "coxswain.selector" . }}
spec:
  strategy: {type: Recreate}
  progressDeadlineSeconds: 3600
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: {{ $name }}}
    spec:
      serviceAccountName: {{ $name }}
      {{- include "coxswain.pod" . | nindent 6 }}
      containers:
        - name: rollout
          {{- include "coxswain.container" . | nindent 10 }}
          args: [rollout, --stateful-set, {{ include "coxswain.setName" . }}, --checksum, {{ include "coxswain.checksum" . }}]
          env:
            {{- include "coxswain.operatorEnv" . | nindent 12 }}
          readinessProbe:
            httpGet: {path: /readyz, port: 7183}
            periodSeconds: 2
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 128Mi}
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
      volumes:
        - name: tls
          projected:
            defaultMode: 0440
            sources:
              {{- include "coxswain.operatorFiles" . | nindent 14 }}
