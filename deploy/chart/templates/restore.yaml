{{- $file := .Values.restore.file }}
{{- $survivor := int .Values.restore.survivor }}
{{- if or $file $survivor }}
{{- /* As part of a release, these pods would run again on every rollback to it. */}}
{{- if or .Release.IsUpgrade (lookup "v1" "ServiceAccount" .Release.Namespace "default") }}
{{- fail "restore is not part of a release; render it with helm template --show-only templates/restore.yaml" }}
{{- else if not .Values.stopped }}
{{- fail "stop the servers first: helm upgrade --reuse-values --set stopped=true --wait" }}
{{- else if and $file $survivor }}
{{- fail "set either restore.file or restore.survivor" }}
{{- end }}
{{- $mounted := and $file (ne $file "-") }}
{{- $gap := "" }}
{{- if toString .Values.restore.sequenceGap }}
{{- $gap = printf "--sequence-gap=%d, " (int64 .Values.restore.sequenceGap) }}
{{- end }}
{{- $options := $gap }}
{{- range $flag := list "revoke" "revive" }}
{{- with index $.Values.restore $flag }}
{{- $options = printf "%s%q, " $options (print "--" $flag "=" (join "," .)) }}
{{- end }}
{{- end }}
{{- range $n := ternary (list $survivor) (untilStep 1 (add1 .Values.replicas | int) 1) (gt $survivor 0) }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "coxswain.setName" $ }}-restore-{{ $n }}
  {{- /* A template cannot tell whether --show-only is set, and Argo CD applies the full manifest. */}}
  annotations: {argocd.argoproj.io/hook: Skip}
  labels: {app.kubernetes.io/name: {{ include "coxswain.setName" $ }}-restore}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  {{- include "coxswain.pod" $ | nindent 2 }}
  containers:
    - name: restore
      {{- include "coxswain.container" $ | nindent 6 }}
      {{- if $survivor }}
      args: [members, recover, {{ $gap }}--yes{{ if $.Values.restore.force }}, --force{{ end }}]
      {{- else if $mounted }}
      args: [restore, --replace, {{ $options }}{{ eq $file "latest" | ternary "/backups" (print "/backups/" $file) | quote }}]
      {{- else }}
      args: [restore, --replace, {{ $options }}"-"]
      stdin: true
      stdinOnce: true
      {{- end }}
      env:
        - {name: COXSWAIN_ID, value: "{{ $n }}"}
        - {name: COXSWAIN_DATA_DIR, value: {{ $.Values.storage.dataDir }}}
        - {name: COXSWAIN_MEMBERS, value: "{{ include "coxswain.members" $ }}"}
        {{- with toString $.Values.restore.zxidAbove }}
        - {name: COXSWAIN_ZXID_ABOVE, value: {{ quote . }}}
        {{- end }}
      resources: {{ toJson $.Values.resources }}
      volumeMounts:
        - {name: data, mountPath: /data}
        {{- if $mounted }}
        - {name: backups, mountPath: /backups, readOnly: true}
        {{- end }}
  volumes:
    - {name: data, persistentVolumeClaim: {claimName: data-{{ include "coxswain.setName" $ }}-{{ $n }}}}
    {{- if $mounted }}
    - {name: backups, persistentVolumeClaim: {claimName: {{ include "coxswain.backupClaim" $ }}}}
    {{- end }}
{{- end }}
{{- end }}
