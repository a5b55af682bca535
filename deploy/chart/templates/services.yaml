apiVersion: v1
kind: Service
metadata:
  name: {{ include "coxswain.setName" . }}
  labels: {{ include "coxswain.selector" . }}
spec:
  # Each pod needs a DNS name before it is ready, because the servers wait for each other.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "coxswain.selector" . }}
  ports:
    - {name: clients, port: 7181}
    - {name: raft, port: 7182}
    - {name: admin, port: 7183}
    - {name: http, port: 7184}
    - {name: zookeeper, port: 2181}
    {{- if .Values.etcd }}
    - {name: etcd, port: 2379}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "coxswain.setName" . }}-client
  labels: {{ include "coxswain.selector" . }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- if and .Values.service.trafficDistribution (semverCompare ">=1.31.0-0" .Capabilities.KubeVersion.Version) }}
  trafficDistribution: {{ .Values.service.trafficDistribution }}
  {{- end }}
  selector: {{ include "coxswain.selector" . }}
  ports:
    - {name: clients, port: 7181, targetPort: clients}
    - {name: http, port: 7184, targetPort: http}
    - {name: zookeeper, port: 2181, targetPort: zookeeper}
    {{- if .Values.etcd }}
    - {name: etcd, port: 2379, targetPort: etcd}
    {{- end }}
