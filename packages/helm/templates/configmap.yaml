apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "walrus.name" . }}
  labels: {{- include "walrus.labels" . | nindent 4 }}
data:
  walrusd.yaml: |
    {{- toYaml .Values.settings | nindent 4 }}
