# Machines are emptied one at a time: each partition keeps its quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "walrus.name" . }}
  labels: {{- include "walrus.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  # A pod that does not start must not keep its machine from being emptied.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "walrus.labels" . | nindent 6 }}
