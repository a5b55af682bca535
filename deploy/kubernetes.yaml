# Generated from deploy/chart by make kubernetes. See docs/kubernetes.md#without-helm.
---
# Source: coxswain/templates/servers.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: coxswain
  labels: {app.kubernetes.io/name: coxswain}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: coxswain}
---
# Source: coxswain/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: coxswain
  labels: {app.kubernetes.io/name: coxswain}
---
# Source: coxswain/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: coxswain-rollout
  labels: {app.kubernetes.io/name: coxswain}
---
# Source: coxswain/templates/servers.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: coxswain
  labels: {app.kubernetes.io/name: coxswain}
# These settings only bootstrap a new cluster. A pod that joins later picks an unused ID.
data:
  coxswain-1.yaml: "{id: 1, members: '1=coxswain-1.coxswain:7182,2=coxswain-2.coxswain:7182,3=coxswain-3.coxswain:7182'}"
  coxswain-2.yaml: "{id: 2, members: '1=coxswain-1.coxswain:7182,2=coxswain-2.coxswain:7182,3=coxswain-3.coxswain:7182'}"
  coxswain-3.yaml: "{id: 3, members: '1=coxswain-1.coxswain:7182,2=coxswain-2.coxswain:7182,3=coxswain-3.coxswain:7182'}"
  coxswain-4.yaml: "{id: 4, join: true}"
  coxswain-5.yaml: "{id: 5, join: true}"
  coxswain-6.yaml: "{id: 6, join: true}"
  coxswain-7.yaml: "{id: 7, join: true}"
---
# Source: coxswain/templates/servers.yaml
# coxswain-rollout records here that the cluster was formed. Servers that have all lost their
# volumes then wait for a restore. Declaring data would let an upgrade erase the record.
apiVersion: v1
kind: ConfigMap
metadata:
  name: coxswain-formed
  labels: {app.kubernetes.io/name: coxswain}
---
# Source: coxswain/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: coxswain
  labels: {app.kubernetes.io/name: coxswain}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [coxswain], verbs: [get]}
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [coxswain-1, coxswain-2, coxswain-3, coxswain-4, coxswain-5, coxswain-6, coxswain-7]
    verbs: [get]
---
# Source: coxswain/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: coxswain-rollout
  labels: {app.kubernetes.io/name: coxswain}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [coxswain], verbs: [get]}
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [coxswain-1, coxswain-2, coxswain-3, coxswain-4, coxswain-5, coxswain-6, coxswain-7]
    verbs: [get, delete]
  - apiGroups: [""]
    resources: [pods/eviction]
    resourceNames: [coxswain-1, coxswain-2, coxswain-3, coxswain-4, coxswain-5, coxswain-6, coxswain-7]
    verbs: [create]
  - {apiGroups: [""], resources: [configmaps], resourceNames: [coxswain-formed], verbs: [get, patch]}
---
# Source: coxswain/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: coxswain
  labels: {app.kubernetes.io/name: coxswain}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: coxswain}
subjects: [{kind: ServiceAccount, name: coxswain}]
---
# Source: coxswain/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: coxswain-rollout
  labels: {app.kubernetes.io/name: coxswain}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: coxswain-rollout}
subjects: [{kind: ServiceAccount, name: coxswain-rollout}]

---
# Source: coxswain/templates/services.yaml
apiVersion: v1
kind: Service
metadata:
  name: coxswain
  labels: {app.kubernetes.io/name: coxswain}
spec:
  # Each pod needs a DNS name before it is ready, because the servers wait for each other.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: coxswain}
  ports:
    - {name: clients, port: 7181}
    - {name: raft, port: 7182}
    - {name: admin, port: 7183}
    - {name: http, port: 7184}
    - {name: zookeeper, port: 2181}
---
# Source: coxswain/templates/services.yaml
apiVersion: v1
kind: Service
metadata:
  name: coxswain-client
  labels: {app.kubernetes.io/name: coxswain}
spec:
  type: ClusterIP
  selector: {app.kubernetes.io/name: coxswain}
  ports:
    - {name: clients, port: 7181, targetPort: clients}
    - {name: http, port: 7184, targetPort: http}
    - {name: zookeeper, port: 2181, targetPort: zookeeper}

---
# Source: coxswain/templates/rollout.yaml
# Replaces outdated servers one at a time. It is ready while all are up to date and healthy, which
# is what helm --wait and kubectl rollout status wait for.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: coxswain-rollout
  labels: {app.kubernetes.io/name: coxswain}
spec:
  strategy: {type: Recreate}
  progressDeadlineSeconds: 3600
  selector:
    matchLabels: {app.kubernetes.io/name: coxswain-rollout}
  template:
    metadata:
      labels: {app.kubernetes.io/name: coxswain-rollout}
    spec:
      serviceAccountName: coxswain-rollout
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: rollout
          image: coxswain
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args: [rollout, --stateful-set, coxswain, --checksum, "94880f98b2dadbca"]
          env:
            - {name: COX_CA, value: /tls/ca.pem}
            - {name: COX_CERT, value: /tls/client-operator.pem}
            - {name: COX_KEY, value: /tls/client-operator.key}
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
              - secret:
                  name: coxswain-tls
                  items:
                    - {key: ca.pem, path: ca.pem}
                    - {key: client-operator.pem, path: client-operator.pem}
                    - {key: client-operator.key, path: client-operator.key}

---
# Source: coxswain/templates/servers.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: coxswain
  labels: {app.kubernetes.io/name: coxswain}
  annotations: {coxswain.io/checksum: "94880f98b2dadbca"}
spec:
  serviceName: coxswain
  replicas: 3
  ordinals: {start: 1}
  # No server is ready until a majority runs, so the pods must start together.
  podManagementPolicy: Parallel
  # A RollingUpdate can delete a pod while another is down. coxswain-rollout replaces them instead.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {app.kubernetes.io/name: coxswain}
  template:
    metadata:
      labels: {app.kubernetes.io/name: coxswain}
    spec:
      serviceAccountName: coxswain
      # A server stops within 10 seconds. After a scale-down it first waits until it has been removed,
      # which can take as long as another pod is down.
      terminationGracePeriodSeconds: 14400
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: coxswain}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: coxswain}
      containers:
        - name: coxswain
          image: coxswain
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args: [serve]
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            - {name: COXSWAIN_STATEFUL_SET, value: coxswain}
            - {name: COXSWAIN_CONFIG, value: "/settings/coxswain-$(POD).yaml"}
            - {name: COXSWAIN_DATA_DIR, value: /data/coxswain}
            - {name: COXSWAIN_ZOOKEEPER_ADDR, value: ":2181"}
            - {name: COXSWAIN_HTTP_ADDR, value: ":7184"}
            - {name: COXSWAIN_RAFT_ADDR, value: ":7182"}
            - {name: COXSWAIN_ADVERTISE_RAFT_ADDR, value: "coxswain-$(POD).coxswain:7182"}
            - {name: COXSWAIN_RAFT_CA, value: /tls/raft-ca.pem}
            - {name: COXSWAIN_RAFT_CERT, value: "/tls/raft-$(POD).pem"}
            - {name: COXSWAIN_RAFT_KEY, value: "/tls/raft-$(POD).key"}
            - {name: COXSWAIN_TLS_CLIENT_CA, value: /tls/ca.pem}
            - {name: COXSWAIN_TLS_CERT, value: "/tls/server-$(POD).pem"}
            - {name: COXSWAIN_TLS_KEY, value: "/tls/server-$(POD).key"}
            - {name: COXSWAIN_INITIAL_ADMIN, value: operator}
            - {name: COXSWAIN_SERVERS, value: "coxswain-$(POD).coxswain:7181"}
            - {name: COX_CA, value: /tls/ca.pem}
            - {name: COX_CERT, value: /tls/client-operator.pem}
            - {name: COX_KEY, value: /tls/client-operator.key}
          ports:
            - {name: clients, containerPort: 7181}
            - {name: raft, containerPort: 7182}
            - {name: admin, containerPort: 7183}
            - {name: http, containerPort: 7184}
            - {name: zookeeper, containerPort: 2181}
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
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 1Gi
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: settings, mountPath: /settings, readOnly: true}
            - {name: formed, mountPath: /formed, readOnly: true}
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: kube-api-access, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      volumes:
        # The kubelet renews a token when a fifth of its lifetime is left, but not in a terminating pod.
        - name: kube-api-access
          projected:
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 72000}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
              - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
        - name: settings
          configMap: {name: coxswain}
        - name: formed
          configMap: {name: coxswain-formed, optional: true} # a rollback may delete it
        - name: tls
          secret: {secretName: coxswain-tls, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
