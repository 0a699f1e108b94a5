{{- if (.Values.tls.issuer).name }}
{{- $name := include "walrus.name" . }}
{{- $domain := printf "%s.svc" .Release.Namespace }}
{{- $names := list "localhost" $name (include "walrus.host" .) (printf "*.%s-nodes.%s" $name $domain) }}
{{- /* Ten spare names let new nodes start with the certificate from before the upgrade. */}}
{{- $nodes := until (add (include "walrus.nodes" .) 10 | int) | toStrings }}
{{- range $nodes }}
{{- $names = append $names (printf "%s-%s.%s" $name . $domain) }}
{{- end }}
{{- with .Values.outside.host }}
{{- range $node := append $nodes "bootstrap" }}
{{- $names = append $names (replace "{node}" $node $.Values.outside.host) }}
{{- end }}
{{- end }}
{{- if (.Values.console).enabled }}
{{- $names = append $names (printf "%s-console.%s" $name $domain) }}
{{- end }}
{{- $names = concat $names (.Values.tls.hosts | default list) | uniq }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-server
  labels: {{- include "walrus.labels" . | nindent 4 }}
spec:
  secretName: {{ $name }}-server
  issuerRef: {{- toYaml .Values.tls.issuer | nindent 4 }}
  dnsNames: {{- toYaml $names | nindent 4 }}
  ipAddresses: [127.0.0.1]
  usages: [digital signature, key encipherment, server auth]
{{- if not .Values.tls.admin }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-admin
  labels: {{- include "walrus.labels" . | nindent 4 }}
spec:
  secretName: {{ $name }}-admin
  issuerRef: {{- toYaml .Values.tls.issuer | nindent 4 }}
  commonName: {{ $name }}-admin
  subject: {organizations: [walrus-admins]}
  usages: [digital signature, key encipherment, client auth]
{{- end }}
---
# Whoever has a certificate of the peers' authority can be a node, so the release has its own.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-self-signed
  labels: {{- include "walrus.labels" . | nindent 4 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-node-ca
  labels: {{- include "walrus.labels" . | nindent 4 }}
spec:
  secretName: {{ $name }}-node-ca
  issuerRef: {name: {{ $name }}-self-signed}
  isCA: true
  commonName: {{ $name }}-node-ca
  duration: 87600h
  # With a new key, nodes would distrust each other until all have their new certificates.
  privateKey: {rotationPolicy: Never}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "walrus.labels" . | nindent 4 }}
spec:
  ca: {secretName: {{ $name }}-node-ca}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-peer
  labels: {{- include "walrus.labels" . | nindent 4 }}
spec:
  secretName: {{ $name }}-peer
  issuerRef: {name: {{ $name }}-nodes}
  dnsNames: [node.walrus]
  usages: [digital signature, key encipherment, server auth, client auth]
{{- end }}
