{{- $name := include "walrus.name" . }}
{{- range $node := .Values.maintenance }}
---
# The volume, settings and variables of a stopped node, for `walrusd recover` and `walrusd storage`.
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-maintenance-{{ $node }}
  labels: {{- include "walrus.otherLabels" (dict "root" $ "role" "maintenance") | nindent 4 }}
    apps.kubernetes.io/pod-index: {{ quote $node }}
    {{- with $.Values.podLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  annotations: {{- include "walrus.settings" $ | nindent 4 }}
spec:
  {{- include "walrus.pod" $ | nindent 2 }}
  terminationGracePeriodSeconds: 1
  containers:
    - name: maintenance
      {{- include "walrus.container" $ | nindent 6 }}
      command: [sleep, infinity]
      {{- include "walrus.env" $ | nindent 6 }}
      resources: {{- toYaml $.Values.resources | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/walrus}
        {{- include "walrus.mounts" $ | nindent 8 }}
  volumes:
    - name: data
      persistentVolumeClaim: {claimName: data-{{ $name }}-{{ $node }}}
    {{- include "walrus.volumes" (dict "root" $) | nindent 4 }}
{{- end }}
