{{- $name := include "walrus.name" . }}
{{- $first := int .Values.outside.firstPort }}
{{- if .Values.outside.host }}
{{- if or (mod $first 10) (gt (int .Values.replicas) 10) }}
{{- fail "outside: firstPort must end in 0, and there can be ten replicas" }}
{{- end }}
{{- range $index := until (int .Values.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-outside-{{ $index }}
  labels: {{- include "walrus.labels" $ | nindent 4 }}
spec:
  type: NodePort
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $index }}
  ports:
    - name: outside
      port: 19091
      targetPort: outside
      nodePort: {{ add $first $index }}
{{- end }}
{{- end }}
