# Machines are emptied one at a time: each partition keeps its quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "walrus.name" . }}
  labels: {{- include "walrus.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "walrus.labels" . | nindent 6 }}
