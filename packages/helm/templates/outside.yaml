{{- $name := include "walrus.name" . }}
{{- $outside := .Values.outside }}
{{- $type := $outside.type | default "NodePort" }}
{{- $isBalanced := eq $type "LoadBalancer" }}
{{- if $outside.host }}
{{- /* The services stay with `replicas: 0`, because a new load balancer would have a new address. */}}
{{- $targets := until (include "walrus.nodes" . | int) | toStrings }}
{{- if or $isBalanced $outside.bootstrapPort }}
{{- $targets = append $targets "bootstrap" }}
{{- end }}
{{- range $target := $targets }}
{{- $isBootstrap := eq $target "bootstrap" }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-outside-{{ $target }}
  labels: {{- include "walrus.labels" $ | nindent 4 }}
  {{- with $outside.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ $key }}: {{ toString $value | replace "{node}" $target | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $type }}
  {{- if $isBootstrap }}
  selector: {{- include "walrus.labels" $ | nindent 4 }}
  {{- else }}
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $target }}
  {{- end }}
  {{- if and $isBalanced $outside.sourceRanges }}
  loadBalancerSourceRanges: {{- toYaml $outside.sourceRanges | nindent 4 }}
  {{- end }}
  ports:
    - name: outside
      targetPort: outside
      {{- if $isBalanced }}
      port: {{ $outside.port | default 9094 }}
      {{- else }}
      port: 19091
      nodePort: {{ $isBootstrap | ternary $outside.bootstrapPort (add $outside.firstPort $target) }}
      {{- end }}
{{- end }}
{{- end }}
