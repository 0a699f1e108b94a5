{{/* The name of the StatefulSet, so of its pods and volumes: "walrus", or "RELEASE-walrus". */}}
{{- define "walrus.name" -}}
{{- if contains "walrus" .Release.Name }}{{ .Release.Name }}{{ else }}{{ .Release.Name }}-walrus{{ end }}
{{- end }}

{{/* On everything, and what finds the pods. It can never change. */}}
{{- define "walrus.labels" -}}
app.kubernetes.io/name: walrus
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* Not empty if the nodes have certificates. */}}
{{- define "walrus.tls" -}}
{{- with .Values.tls }}
{{- if and .secret (or .server .peer) }}
{{- fail "tls: give either secret, or server and peer" }}
{{- end }}
{{- if ne (empty .server) (empty .peer) }}
{{- fail "tls: server and peer belong together" }}
{{- end }}
{{- if or .secret .server }}yes{{ end }}
{{- end }}
{{- end }}

{{/* The peer ports of the nodes that found the cluster. */}}
{{- define "walrus.peers" -}}
{{- $name := include "walrus.name" . }}
{{- $peers := list }}
{{- range until (min 3 (int .Values.replicas) | int) }}
{{- $peers = append $peers (printf "%s-%d.%s-nodes:6001" $name . $name) }}
{{- end }}
{{- join "," $peers }}
{{- end }}
