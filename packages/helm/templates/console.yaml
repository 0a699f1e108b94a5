{{- if (.Values.console).enabled }}
{{- $name := printf "%s-console" (include "walrus.name" .) }}
{{- $labels := include "walrus.otherLabels" (dict "root" . "role" "console") }}
{{- $tls := include "walrus.tls" . }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  # Sessions are in the memory of the one process.
  replicas: 1
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
    spec:
      {{- include "walrus.pod" . | nindent 6 }}
      containers:
        - name: console
          {{- include "walrus.container" . | nindent 10 }}
          resources: {{- include "walrus.smallResources" (dict "root" . "cpu" "100m") | nindent 12 }}
          command: [walrus-tui, --endpoint={{ include "walrus.host" . }}:7071]
          {{- if not $tls }}
          # Without TLS nobody can log in, so only `kubectl port-forward` reaches the console.
          args: [--web=127.0.0.1:7070]
          {{- else }}
          args:
            - --web=0.0.0.0:7070
            - --web-certificate=/etc/walrus-console/server.pem
            - --web-key=/etc/walrus-console/server.key
            - --tls-dir=/etc/walrus-console
            {{- range .Values.console.hosts }}
            - --web-host={{ . }}
            {{- end }}
            {{- with .Values.console.url }}
            - {{ printf "--web-url=%s" . | quote }}
            {{- end }}
            {{- range .Values.console.trustedProxies }}
            - {{ printf "--web-trusted-proxy=%s" . | quote }}
            {{- end }}
            {{- with .Values.console.clientId }}
            - {{ printf "--web-client-id=%s" . | quote }}
            {{- end }}
          {{- with .Values.console.clientSecret }}
          env:
            - name: WALRUS_WEB_CLIENT_SECRET
              valueFrom:
                secretKeyRef: {name: {{ . | quote }}, key: secret}
          {{- end }}
          ports:
            - {name: https, containerPort: 7070}
          readinessProbe:
            tcpSocket: {port: https}
          volumeMounts:
            - {name: tls, mountPath: /etc/walrus-console, readOnly: true}
      volumes:
        # Visitors log in as themselves, so the console has no certificate of an administrator or a peer.
        - name: tls
          secret:
            defaultMode: 0440
            secretName: {{ (include "walrus.authority" . | fromYaml).name }}
            {{- if .Values.tls.secret }}
            items: [{key: server.pem, path: server.pem}, {key: server.key, path: server.key}, {key: ca.pem, path: ca.pem}]
            {{- else }}
            items: [{key: tls.crt, path: server.pem}, {key: tls.key, path: server.key}, {key: ca.crt, path: ca.pem}]
            {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  selector: {{- $labels | nindent 4 }}
  ports:
    - {name: https, port: 7070, targetPort: https}
          {{- end }}
{{- end }}
