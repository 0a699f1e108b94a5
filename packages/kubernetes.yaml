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
  selector:
    matchLabels:
      app.kubernetes.io/name: walrus
      app.kubernetes.io/instance: walrus
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: walrus
  labels:
    app.kubernetes.io/name: walrus
    app.kubernetes.io/instance: walrus
data:
  walrusd.yaml: |
    node:
      stop-ms: 30s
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
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: walrus
  labels:
    app.kubernetes.io/name: walrus
    app.kubernetes.io/instance: walrus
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
        walrus/settings: 5610911773cf9da5a6796c9eec07f5ba40b33ffa3d39aec856f4efeba914dd33
    spec:
      terminationGracePeriodSeconds: 86460
      automountServiceAccountToken: false
      # They would be variables that begin with WALRUS_, as walrusd's own do.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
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
      containers:
        - name: walrusd
          image: "distributed-walrus-node:0.4.0"
          imagePullPolicy: IfNotPresent
          args:
            - --config=/etc/walrus/walrusd.yaml
            - --data-dir=/var/lib/walrus
            - --node-id=$(POD_INDEX)
            - --rack=$(POD_ZONE)
            - --client-host=0.0.0.0
            - --client-advertise=$(POD_NAME).walrus-nodes.$(POD_NAMESPACE).svc:9091
            - --raft-host=0.0.0.0
            - --raft-advertise-host=$(POD_NAME).walrus-nodes.$(POD_NAMESPACE).svc
            - --admin-host=0.0.0.0
            - --registry-port=8081
            - --peers=walrus-0.walrus-nodes:6001,walrus-1.walrus-nodes:6001,walrus-2.walrus-nodes:6001
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_INDEX
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            # Set since Kubernetes 1.35; empty before, which is no rack.
            - name: POD_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
          ports:
            - name: client
              containerPort: 9091
            - name: peer
              containerPort: 6001
            - name: admin
              containerPort: 7071
            - name: registry
              containerPort: 8081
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
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/walrus
            - name: settings
              mountPath: /etc/walrus
              readOnly: true
      volumes:
        - name: settings
          configMap:
            name: walrus
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
