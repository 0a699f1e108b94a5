{{- $name := include "walrus.name" . }}
{{- $monitoring := .Values.monitoring | default dict }}
{{- $labels := merge (include "walrus.labels" . | fromYaml) ($monitoring.labels | default dict) }}
{{- if $monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "walrus.labels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: admin
      relabelings:
        # Alerts and dashboards know a cluster by a job whose name begins with "walrus".
        - {action: replace, targetLabel: job, replacement: walrus/{{ .Release.Namespace }}/{{ .Release.Name }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- if include "walrus.tls" . }}
      scheme: https
      tlsConfig:
        serverName: {{ include "walrus.host" . }}
        ca:
          secret: {{- include "walrus.authority" . | nindent 12 }}
      {{- end }}
      {{- with $monitoring.tokenSecret }}
      authorization:
        credentials: {name: {{ . }}, key: token}
      {{- end }}
{{- end }}
{{- if $monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec: {{- .Files.Get "files/alerts.yml" | fromYaml | toYaml | nindent 2 }}
{{- end }}
