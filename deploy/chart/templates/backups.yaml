{{- if and .Values.backup.enabled (not .Values.backup.existingClaim) -}}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "coxswain.backupClaim" . }}
  labels: {{ include "coxswain.selector" . }}
  annotations: {helm.sh/resource-policy: keep, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
spec:
  accessModes: [ReadWriteMany]
  resources: {requests: {storage: {{ .Values.backup.size }}}}
  {{- with .Values.backup.className }}
  storageClassName: {{ quote . }}
  {{- end }}
{{- end }}
