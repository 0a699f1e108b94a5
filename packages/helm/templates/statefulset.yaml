{{- $name := include "walrus.name" . }}
{{- $host := printf "$(POD_NAME).%s-nodes.$(POD_NAMESPACE).svc" $name }}
{{- $tls := include "walrus.tls" . }}
{{- /* With --reuse-values, a release of an older chart lacks the value. */}}
{{- $gate := ternary .Values.stopGateSeconds 86400 (hasKey .Values "stopGateSeconds") | int }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "walrus.labels" . | nindent 4 }}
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
      annotations:
        walrus/settings: {{ toYaml .Values.settings | sha256sum }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      terminationGracePeriodSeconds: {{ add .Values.terminationGracePeriodSeconds $gate }}
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ . }}
      {{- end }}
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
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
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
      containers:
        - name: walrusd
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - --config=/etc/walrus/walrusd.yaml
            - --data-dir=/var/lib/walrus
            - --node-id=$(POD_INDEX)
            - --rack=$(POD_ZONE)
            - --client-host=0.0.0.0
            - --client-advertise={{ $host }}:9091
            {{- with .Values.outside }}
            {{- if .host }}
            - --listener=outside=0.0.0.0:19091,advertise={{ .host }}:{{ div .firstPort 10 }}$(POD_INDEX)
            {{- end }}
            {{- end }}
            - --raft-host=0.0.0.0
            - --raft-advertise-host={{ $host }}
            - --admin-host=0.0.0.0
            - --registry-port=8081
            - --peers={{ include "walrus.peers" . }}
            {{- if $tls }}
            - --tls={{ .Values.tls.mode }}
            {{- end }}
            {{- with .Values.login }}
            - --login={{ . }}
            {{- end }}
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
            {{- if $tls }}
            # Of walrusd, and of walrusctl in this container.
            - name: WALRUS_TLS_DIR
              value: /etc/walrus-tls
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - name: client
              containerPort: 9091
            {{- if .Values.outside.host }}
            - name: outside
              containerPort: 19091
            {{- end }}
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
                command: [walrusctl, node, may-stop, --wait, --timeout={{ . }}s]
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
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
            {{- if $tls }}
            - name: tls
              mountPath: /etc/walrus-tls
              readOnly: true
            {{- end }}
            {{- with .Values.volumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: settings
          configMap:
            name: {{ $name }}
        {{- if $tls }}
        # New certificates are used without a restart.
        - name: tls
          projected:
            defaultMode: 0440
            sources:
              {{- with .Values.tls.secret }}
              - secret:
                  name: {{ . }}
              {{- end }}
              {{- with .Values.tls.server }}
              - secret:
                  name: {{ . }}
                  items:
                    - {key: tls.crt, path: server.pem}
                    - {key: tls.key, path: server.key}
                    - {key: ca.crt, path: ca.pem}
              {{- end }}
              {{- with .Values.tls.peer }}
              - secret:
                  name: {{ . }}
                  items:
                    - {key: tls.crt, path: peer.pem}
                    - {key: tls.key, path: peer.key}
                    - {key: ca.crt, path: node-ca.pem}
              {{- end }}
        {{- end }}
        {{- with .Values.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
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
