{{- $name := include "walrus.name" . }}
{{- $tls := include "walrus.tls" . }}
{{- $gate := ternary .Values.stopGateSeconds 86400 (hasKey .Values "stopGateSeconds") | int }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "walrus.labels" . | nindent 4 }}
  # The next upgrade compares its values with these.
  annotations:
    walrus/nodes: {{ include "walrus.nodes" . | quote }}
    walrus/storage-size: {{ .Values.storage.size | quote }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # The first nodes wait for each other.
  podManagementPolicy: Parallel
  # Time for the other replicas to catch up before the next node restarts.
  minReadySeconds: 10
  updateStrategy:
    type: {{ .Values.updateStrategy | default "RollingUpdate" }}
  selector:
    matchLabels: {{- include "walrus.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "walrus.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations: {{- include "walrus.settings" . | nindent 8 }}
        kubectl.kubernetes.io/default-container: walrusd
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "walrus.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add .Values.terminationGracePeriodSeconds $gate }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ eq (.Values.zones | default "soft") "hard" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels: {{- include "walrus.labels" . | nindent 14 }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "hard" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "walrus.labels" . | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "walrus.labels" . | nindent 20 }}
          {{- end }}
      initContainers:
        - name: service
          {{- include "walrus.container" . | nindent 10 }}
          command:
            - sh
            - -c
            - | {{- .Files.Get "files/service.sh" | trim | nindent 14 }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          resources: {{- include "walrus.smallResources" (dict "root" . "cpu" "10m") | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/walrus}
      containers:
        - name: walrusd
          {{- include "walrus.container" . | nindent 10 }}
          command:
            - sh
            - -c
            - | {{- .Files.Get "files/node.sh" | trim | nindent 14 }}
            - walrusd
          args: {{- include "walrus.args" . | nindent 12 }}
          {{- include "walrus.env" . | nindent 10 }}
          ports:
            - {name: client, containerPort: 9091}
            {{- if .Values.outside.host }}
            - {name: outside, containerPort: 19091}
            {{- end }}
            - {name: peer, containerPort: 6001}
            - {name: admin, containerPort: 7071}
            - {name: registry, containerPort: 8081}
          # As `walrusctl node ready`: a node that starts, drains or failed gets no new clients.
          readinessProbe:
            httpGet:
              path: /readyz
              port: admin
              {{- if $tls }}
              scheme: HTTPS
              {{- end }}
            periodSeconds: 5
            timeoutSeconds: 3
          # Only a node that cannot recover by itself fails it; one that waits for others does not.
          livenessProbe:
            httpGet:
              path: /healthz
              port: admin
              {{- if $tls }}
              scheme: HTTPS
              {{- end }}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
          {{- with $gate }}
          # The node goes on serving while the cluster needs it, for example because another is down.
          lifecycle:
            preStop:
              exec:
                {{- /* The gate needs no login, and an administrator's expired certificate must not open it. */}}
                command: [walrusctl, node, may-stop, --wait, --timeout={{ . }}s{{ if $tls }}, --tls-dir=/etc/walrus-tls{{ end }}]
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/walrus}
            {{- include "walrus.mounts" . | nindent 12 }}
      volumes: {{- include "walrus.volumes" (dict "root" .) | nindent 8 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
