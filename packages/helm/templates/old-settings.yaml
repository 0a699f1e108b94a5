{{- /*
Pods of the chart of 0.3.0 read their settings from a ConfigMap. It stays as it is while one of them
may run or be made again. The first upgrade after that deletes it.
*/}}
{{- $name := include "walrus.name" . }}
{{- $old := lookup "v1" "ConfigMap" .Release.Namespace $name }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $isNew := dig "metadata" "annotations" "walrus/nodes" "" $set }}
{{- $isRolled := eq (dig "status" "currentRevision" "" $set) (dig "status" "updateRevision" "" $set) }}
{{- if and (dig "data" "walrusd.yaml" "" $old) .Release.IsUpgrade (not (and $isNew $isRolled)) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "walrus.labels" . | nindent 4 }}
data: {{- toYaml $old.data | nindent 2 }}
{{- end }}
