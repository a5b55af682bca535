{{/* The servers' pod template. It must not depend on replicas, or scaling would restart them. */}}
{{- define "coxswain.serverPod" -}}
{{- $name := include "coxswain.setName" . }}
{{- $certManager := .Values.tls.certManager.enabled }}
{{- $grace := .Values.terminationGracePeriodSeconds | default 14400 | int }}
{{- $own := ternary "" "-$(POD)" $certManager -}}
metadata:
  labels: {{ include "coxswain.selector" . }}
  {{- with .Values.podAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  serviceAccountName: {{ $name }}
  # A server stops within 10 seconds. After a scale-down it first waits until it has been removed,
  # which can take as long as another pod is down.
  terminationGracePeriodSeconds: {{ $grace }}
  {{- include "coxswain.pod" . | nindent 2 }}
  affinity:
    podAntiAffinity:
      {{- if eq .Values.antiAffinity "required" }}
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {{ include "coxswain.selector" . }}
      {{- else }}
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {{ include "coxswain.selector" . }}
      {{- end }}
  topologySpreadConstraints:
    - topologyKey: topology.kubernetes.io/zone
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: {{ include "coxswain.selector" . }}
  containers:
    - name: coxswain
      {{- include "coxswain.container" . | nindent 6 }}
      args: [serve]
      env:
        - name: POD
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
        - {name: COXSWAIN_STATEFUL_SET, value: {{ $name }}}
        - {name: COXSWAIN_CONFIG, value: "/settings/{{ $name }}-$(POD).yaml"}
        - {name: COXSWAIN_DATA_DIR, value: {{ .Values.storage.dataDir }}}
        - {name: COXSWAIN_ZOOKEEPER_ADDR, value: ":2181"}
        - {name: COXSWAIN_HTTP_ADDR, value: ":7184"}
        {{- if .Values.etcd }}
        - {name: COXSWAIN_ETCD_ADDR, value: ":2379"}
        - {name: COXSWAIN_ADVERTISE_ETCD_ADDR, value: "{{ $name }}-$(POD).{{ $name }}.{{ .Release.Namespace }}.svc:2379"}
        {{- end }}
        - {name: COXSWAIN_RAFT_ADDR, value: ":7182"}
        - {name: COXSWAIN_ADVERTISE_RAFT_ADDR, value: "{{ $name }}-$(POD).{{ $name }}:7182"}
        - {name: COXSWAIN_RAFT_CA, value: /tls/raft-ca.pem}
        - {name: COXSWAIN_RAFT_CERT, value: "/tls/raft{{ $own }}.pem"}
        - {name: COXSWAIN_RAFT_KEY, value: "/tls/raft{{ $own }}.key"}
        - {name: COXSWAIN_TLS_CLIENT_CA, value: /tls/ca.pem}
        - {name: COXSWAIN_TLS_CERT, value: "/tls/server{{ $own }}.pem"}
        - {name: COXSWAIN_TLS_KEY, value: "/tls/server{{ $own }}.key"}
        - {name: COXSWAIN_INITIAL_ADMIN, value: operator}
        {{- if .Values.superUser.secretName }}
        - {name: COXSWAIN_SUPER_USER_FILE, value: /super-user/super-user}
        {{- end }}
        {{- if .Values.backup.enabled }}
        - {name: COXSWAIN_BACKUP_DIR, value: /backups}
        - {name: COXSWAIN_BACKUP_EVERY, value: {{ quote .Values.backup.every }}}
        - {name: COXSWAIN_BACKUP_KEEP, value: {{ int .Values.backup.keep | quote }}}
        {{- end }}
        {{- range $key, $value := .Values.settings }}
        {{- /* Kubernetes expands $(NAME). */}}
        {{- $text := include "coxswain.text" $value | replace "$" "$$" }}
        - {name: COXSWAIN_{{ upper $key | replace "-" "_" }}, value: {{ quote $text }}}
        {{- end }}
        - {name: COXSWAIN_SERVERS, value: "{{ $name }}-$(POD).{{ $name }}:7181"}
        {{- include "coxswain.operatorEnv" . | nindent 8 }}
        {{- range .Values.extraEnv }}
        - {{ toJson . }}
        {{- end }}
      ports:
        - {name: clients, containerPort: 7181}
        - {name: raft, containerPort: 7182}
        - {name: admin, containerPort: 7183}
        - {name: http, containerPort: 7184}
        - {name: zookeeper, containerPort: 2181}
        {{- if .Values.etcd }}
        - {name: etcd, containerPort: 2379}
        {{- end }}
      livenessProbe:
        httpGet: {path: /livez, port: admin, scheme: HTTPS}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
        terminationGracePeriodSeconds: 30
      readinessProbe:
        httpGet: {path: /readyz, port: admin, scheme: HTTPS}
        periodSeconds: 2
        timeoutSeconds: 5
      resources:
        {{- toYaml .Values.resources | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /data}
        - {name: settings, mountPath: /settings, readOnly: true}
        - {name: formed, mountPath: /formed, readOnly: true}
        - {name: tls, mountPath: /tls, readOnly: true}
        - {name: kube-api-access, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
        {{- if .Values.superUser.secretName }}
        - {name: super-user, mountPath: /super-user, readOnly: true}
        {{- end }}
        {{- if .Values.backup.enabled }}
        - {name: backups, mountPath: /backups}
        {{- end }}
        {{- range .Values.extraVolumeMounts }}
        - {{ toJson . }}
        {{- end }}
  volumes:
    # The kubelet renews a token when a fifth of its lifetime is left, but not in a terminating pod.
    - name: kube-api-access
      projected:
        sources:
          - serviceAccountToken: {path: token, expirationSeconds: {{ mul 5 $grace | max 3600 }}}
          - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
          - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
    - name: settings
      configMap: {name: {{ $name }}}
    - name: formed
      configMap: {name: {{ $name }}-formed, optional: true} # a rollback may delete it
    - name: tls
      {{- if $certManager }}
      projected:
        defaultMode: 0440
        sources:
          {{- include "coxswain.operatorFiles" . | nindent 10 }}
          - secret:
              name: {{ $name }}-server
              items: [{key: tls.crt, path: server.pem}, {key: tls.key, path: server.key}]
          - secret:
              name: {{ $name }}-raft
              items: [{key: ca.crt, path: raft-ca.pem}, {key: tls.crt, path: raft.pem}, {key: tls.key, path: raft.key}]
      {{- else }}
      secret: {secretName: {{ include "coxswain.tlsSecret" . }}, defaultMode: 0440}
      {{- end }}
    {{- with .Values.superUser.secretName }}
    - name: super-user
      secret: {secretName: {{ quote . }}, defaultMode: 0440}
    {{- end }}
    {{- if .Values.backup.enabled }}
    - name: backups
      persistentVolumeClaim: {claimName: {{ include "coxswain.backupClaim" . }}}
    {{- end }}
    {{- range .Values.extraVolumes }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
