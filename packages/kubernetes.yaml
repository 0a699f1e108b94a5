# Made by .ci/packages --write, from packages/helm.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: walrus
  labels:
    app.kubernetes.io/name: walrus
    app.kubernetes.io/instance: walrus
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: walrus
      app.kubernetes.io/instance: walrus
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: walrus
              app.kubernetes.io/instance: walrus
    - ports:
        - port: client
        - port: admin
        - port: registry

---
# Machines are emptied one at a time: each partition keeps its quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: walrus
  labels:
    app.kubernetes.io/name: walrus
    app.kubernetes.io/instance: walrus
spec:
  maxUnavailable: 1
  # A pod that does not start must not keep its machine from being emptied.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: walrus
      app.kubernetes.io/instance: walrus

---
# Where clients begin: any node gives them the addresses of all.
apiVersion: v1
kind: Service
metadata:
  name: walrus
  labels:
    app.kubernetes.io/name: walrus
    app.kubernetes.io/instance: walrus
spec:
  selector:
    app.kubernetes.io/name: walrus
    app.kubernetes.io/instance: walrus
  ports:
    - name: client
      port: 9091
      targetPort: client
    - name: registry
      port: 8081
      targetPort: registry
    - name: admin
      port: 7071
      targetPort: admin
---
# A name for each node: walrus-0.walrus-nodes, and so on.
apiVersion: v1
kind: Service
metadata:
  name: walrus-nodes
  labels:
    app.kubernetes.io/name: walrus
    app.kubernetes.io/instance: walrus
spec:
  clusterIP: None
  # Nodes have to reach each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: walrus
    app.kubernetes.io/instance: walrus
  ports:
    - name: client
      port: 9091
      targetPort: client
    - name: peer
      port: 6001
      targetPort: peer
    - name: admin
      port: 7071
      targetPort: admin
---
# An address that outlasts the pod, so that no DNS cache is ever stale. A node that this service no
# longer leads to is not meant to run, and its stop gate opens.
apiVersion: v1
kind: Service
metadata:
  name: walrus-0
  labels:
    app.kubernetes.io/name: walrus
    app.kubernetes.io/instance: walrus
spec:
  # A pod that waits at the gate counts as not ready, and still serves.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: walrus-0
  ports:
    - {name: client, port: 9091, targetPort: client}
    - {name: peer, port: 6001, targetPort: peer}
---
# An address that outlasts the pod, so that no DNS cache is ever stale. A node that this service no
# longer leads to is not meant to run, and its stop gate opens.
apiVersion: v1
kind: Service
metadata:
  name: walrus-1
  labels:
    app.kubernetes.io/name: walrus
    app.kubernetes.io/instance: walrus
spec:
  # A pod that waits at the gate counts as not ready, and still serves.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: walrus-1
  ports:
    - {name: client, port: 9091, targetPort: client}
    - {name: peer, port: 6001, targetPort: peer}
---
# An address that outlasts the pod, so that no DNS cache is ever stale. A node that this service no
# longer leads to is not meant to run, and its stop gate opens.
apiVersion: v1
kind: Service
metadata:
  name: walrus-2
  labels:
    app.kubernetes.io/name: walrus
    app.kubernetes.io/instance: walrus
spec:
  # A pod that waits at the gate counts as not ready, and still serves.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: walrus-2
  ports:
    - {name: client, port: 9091, targetPort: client}
    - {name: peer, port: 6001, targetPort: peer}

---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: walrus
  labels:
    app.kubernetes.io/name: walrus
    app.kubernetes.io/instance: walrus
  # The next upgrade compares its values with these.
  annotations:
    walrus/nodes: "3"
    walrus/storage-size: "20Gi"
spec:
  replicas: 3
  serviceName: walrus-nodes
  # The first nodes wait for each other.
  podManagementPolicy: Parallel
  # Time for the other replicas to catch up before the next node restarts.
  minReadySeconds: 10
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: walrus
      app.kubernetes.io/instance: walrus
  template:
    metadata:
      labels:
        app.kubernetes.io/name: walrus
        app.kubernetes.io/instance: walrus
      annotations:
        walrus/config: |
          node:
            stop-ms: 30s
        kubectl.kubernetes.io/default-container: walrusd
    spec:
      automountServiceAccountToken: false
      # They would be variables that begin with WALRUS_, as walrusd's own do.
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 86460
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: walrus
              app.kubernetes.io/instance: walrus
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: walrus
                    app.kubernetes.io/instance: walrus
      initContainers:
        - name: service
          image: "distributed-walrus-node:0.6.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          command:
            - sh
            - -c
            - |
              # shellcheck shell=sh
              # A pod that `kubectl scale` has added lacks its service, so clients could not reach the new node.
              # A node that has data starts in any case, also while DNS fails.
              ls -d /var/lib/walrus/node_* >/dev/null 2>&1 && exit
              if ! command -v getent >/dev/null; then
                  echo "this image has no getent, so the node starts without a check of the service $POD_NAME"
                  exit 0
              fi
              trap 'exit 1' TERM
              until getent hosts "$POD_NAME.$POD_NAMESPACE.svc"; do
                  echo "the service $POD_NAME is not in DNS; if kubectl scale added this pod, set replicas with helm upgrade"
                  sleep 5
              done
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits:
              memory: 2Gi
          volumeMounts:
            - {name: data, mountPath: /var/lib/walrus}
      containers:
        - name: walrusd
          image: "distributed-walrus-node:0.6.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          command:
            - sh
            - -c
            - |
              # shellcheck shell=sh
              # Runs walrusd, and keeps the pod's address for a moment after a stop. Clients reconnect at once, before
              # they know the new leaders. A refusal costs them nothing, but they wait 30 s for an address that is gone.
              linger=0
              walrusd "$@" &
              node=$!
              trap 'kill -HUP $node' HUP
              trap 'linger=4; kill -TERM $node' TERM
              # A signal interrupts the wait.
              while wait $node; status=$?; kill -0 $node 2>/dev/null; do :; done
              sleep $linger
              exit $status
            - walrusd
          args:
            - --config=/etc/walrus/walrusd.yaml
            - --data-dir=/var/lib/walrus
            - --node-id=$(POD_INDEX)
            - --rack=$(POD_ZONE)
            - --client-host=0.0.0.0
            - --client-advertise=$(POD_NAME).$(POD_NAMESPACE).svc:9091
            - --raft-host=0.0.0.0
            - --raft-advertise-host=$(POD_NAME).walrus-nodes.$(POD_NAMESPACE).svc
            - --admin-host=0.0.0.0
            - --registry-port=8081
            - --peers=walrus-0.walrus-nodes:6001,walrus-1.walrus-nodes:6001,walrus-2.walrus-nodes:6001
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: POD_INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            # Kubernetes copies this label from the machine since 1.35.
            - name: POD_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: WALRUS_NODE_GATE_ADDRESS
              value: $(POD_NAME).$(POD_NAMESPACE).svc:6001
            - name: WALRUS_CLUSTER_REPLACE_LOST_DISK
              value: "true"
          ports:
            - {name: client, containerPort: 9091}
            - {name: peer, containerPort: 6001}
            - {name: admin, containerPort: 7071}
            - {name: registry, containerPort: 8081}
          # As `walrusctl node ready`: a node that starts, drains or failed gets no new clients.
          readinessProbe:
            httpGet:
              path: /readyz
              port: admin
            periodSeconds: 5
            timeoutSeconds: 3
          # Only a node that cannot recover by itself fails it; one that waits for others does not.
          livenessProbe:
            httpGet:
              path: /healthz
              port: admin
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 60
          # The node goes on serving while the cluster needs it, for example because another is down.
          lifecycle:
            preStop:
              exec:
                command: [walrusctl, node, may-stop, --wait, --timeout=86400s]
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 1Gi
          volumeMounts:
            - {name: data, mountPath: /var/lib/walrus}
            - {name: settings, mountPath: /etc/walrus, readOnly: true}
      volumes:
        - name: settings
          downwardAPI:
            items:
              - {path: walrusd.yaml, fieldRef: {fieldPath: "metadata.annotations['walrus/config']"}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
