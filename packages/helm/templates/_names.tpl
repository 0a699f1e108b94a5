{{/*
`helm upgrade --reuse-values` replaces the defaults of this chart by those of the release. So each
value that the chart of 0.3.0 lacks may be absent, and then must mean what values.yaml says.
*/}}

{{/* The name of the StatefulSet, so of its pods and volumes: "walrus", or "RELEASE-walrus". */}}
{{- define "walrus.name" -}}
{{- if contains "walrus" .Release.Name }}{{ .Release.Name }}{{ else }}{{ .Release.Name }}-walrus{{ end }}
{{- end }}

{{/* On everything but other pods, and what finds the pods of the nodes. It can never change. */}}
{{- define "walrus.labels" -}}
app.kubernetes.io/name: walrus
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* For pods that are no nodes. No service of the nodes and no disruption budget may select them. */}}
{{- define "walrus.otherLabels" -}}
app.kubernetes.io/name: walrus-{{ .role }}
app.kubernetes.io/instance: {{ .root.Release.Name }}
{{- end }}

{{/* The name of the service that leads to any node that is ready. */}}
{{- define "walrus.host" -}}
{{ include "walrus.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* Not empty if the nodes have certificates. */}}
{{- define "walrus.tls" -}}
{{- if or .Values.tls.secret .Values.tls.server (.Values.tls.issuer).name }}yes{{ end }}
{{- end }}

{{/* The secret that has the certificate of this kind (server, peer or admin) as tls.crt, if any. */}}
{{- define "walrus.secret" -}}
{{- if get .root.Values.tls .kind }}{{ get .root.Values.tls .kind }}
{{- else if (.root.Values.tls.issuer).name }}{{ include "walrus.name" .root }}-{{ .kind }}
{{- end }}
{{- end }}

{{/* The secret and key of the authority that clients trust. */}}
{{- define "walrus.authority" -}}
name: {{ .Values.tls.secret | default (include "walrus.secret" (dict "root" . "kind" "server")) }}
key: {{ if .Values.tls.secret }}ca.pem{{ else }}ca.crt{{ end }}
{{- end }}

{{/* Which name clients get for a node. A certificate from elsewhere may lack that of its service. */}}
{{- define "walrus.advertise" -}}
{{- .Values.advertise | default (ternary "service" "pod" (empty (or .Values.tls.secret .Values.tls.server))) }}
{{- end }}

{{/*
The number of nodes before this upgrade, also while `replicas: 0` or `kubectl scale` has stopped
some. It is 0 at an installation, and where the chart is rendered without Kubernetes.
*/}}
{{- define "walrus.nodesBefore" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "walrus.name" .) }}
{{- max (dig "spec" "replicas" 0 $set) (dig "metadata" "annotations" "walrus/nodes" 0 $set) }}
{{- end }}

{{/* The number of nodes after it. With `replicas: 0` they are only stopped. */}}
{{- define "walrus.nodes" -}}
{{- int .Values.replicas | default (include "walrus.nodesBefore" .) }}
{{- end }}

{{/* The peer ports that a node with an empty volume asks for its cluster. */}}
{{- define "walrus.peers" -}}
{{- $name := include "walrus.name" . }}
{{- $first := until (int .Values.replicas | default 3 | min 3 | int) }}
{{- $peers := list }}
{{- range .Values.peers | default $first }}
{{- $peers = append $peers (printf "%s-%d.%s-nodes:6001" $name (int .) $name) }}
{{- end }}
{{- join "," $peers }}
{{- end }}
