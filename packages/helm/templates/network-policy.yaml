{{- if .Values.networkPolicy }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "walrus.name" . }}
  labels: {{- include "walrus.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "walrus.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "walrus.labels" . | nindent 14 }}
    - ports:
        - port: client
        - port: admin
        - port: registry
        {{- if .Values.outside.host }}
        - port: outside
        {{- end }}
{{- end }}
