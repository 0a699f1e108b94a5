{{- $name := include "walrus.name" . }}
# Where clients begin: any node gives them the addresses of all.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "walrus.labels" . | nindent 4 }}
spec:
  selector: {{- include "walrus.labels" . | nindent 4 }}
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
# A name for each node: {{ $name }}-0.{{ $name }}-nodes, and so on.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "walrus.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Nodes have to reach each other before they are ready.
  publishNotReadyAddresses: true
  selector: {{- include "walrus.labels" . | nindent 4 }}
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
{{- range $index := until (int .Values.replicas) }}
---
# An address that outlasts the pod, so that no DNS cache is ever stale. A node that this service no
# longer leads to is not meant to run, and its stop gate opens.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $index }}
  labels: {{- include "walrus.labels" $ | nindent 4 }}
spec:
  # A pod that waits at the gate counts as not ready, and still serves.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $index }}
  ports:
    - {name: client, port: 9091, targetPort: client}
    - {name: peer, port: 6001, targetPort: peer}
{{- end }}
