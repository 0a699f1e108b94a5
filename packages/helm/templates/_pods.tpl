{{/* The part of its spec that each pod of the release has. */}}
{{- define "walrus.pod" -}}
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if not .Values.openShift }}
{{- $context = merge $context (dict "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001) }}
{{- end }}
{{- range $key, $value := .Values.podSecurityContext }}
{{- $_ := set $context $key $value }}
{{- end -}}
automountServiceAccountToken: false
# They would be variables that begin with WALRUS_, as walrusd's own do.
enableServiceLinks: false
securityContext: {{- toYaml $context | nindent 2 }}
{{- range $key := list "serviceAccountName" "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" }}
{{- with get $.Values $key }}
{{ dict $key . | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{/* The part that each container has. */}}
{{- define "walrus.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{/* For containers that are no nodes. The limits stay, because defaults of walrusd follow them. */}}
{{- define "walrus.smallResources" -}}
requests: {cpu: {{ .cpu }}, memory: 32Mi}
{{- with (.root.Values.resources).limits }}
limits: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* A pod carries its settings itself, so it keeps them when those of the release change. */}}
{{- define "walrus.settings" -}}
walrus/config: | {{- .Values.settings | default dict | toYaml | nindent 2 }}
{{- end }}

{{/* The flags of walrusd. */}}
{{- define "walrus.args" -}}
{{- $pod := printf "$(POD_NAME).%s-nodes.$(POD_NAMESPACE).svc" (include "walrus.name" .) }}
{{- $service := "$(POD_NAME).$(POD_NAMESPACE).svc" -}}
- --config=/etc/walrus/walrusd.yaml
- --data-dir=/var/lib/walrus
- --node-id=$(POD_INDEX)
- --rack=$(POD_ZONE)
- --client-host=0.0.0.0
- --client-advertise={{ ternary $service $pod (eq (include "walrus.advertise" .) "service") }}:9091
{{- with .Values.outside }}
{{- if and .host (eq (.type | default "NodePort") "NodePort") }}
- --listener=outside=0.0.0.0:19091,advertise={{ .host | replace "{node}" "$(POD_INDEX)" }}:{{ div .firstPort 10 }}$(POD_INDEX)
{{- else if .host }}
- --listener=outside=0.0.0.0:19091,advertise={{ .host | replace "{node}" "$(POD_INDEX)" }}:{{ .port | default 9094 }}
{{- end }}
{{- end }}
- --raft-host=0.0.0.0
- --raft-advertise-host={{ $pod }}
- --admin-host=0.0.0.0
- --registry-port=8081
- --peers={{ include "walrus.peers" . }}
{{- if include "walrus.tls" . }}
- --tls-dir=/etc/walrus-tls
- --tls={{ .Values.tls.mode }}
{{- end }}
{{- with .Values.login }}
- --login={{ . }}
{{- end }}
{{- end }}

{{/* The variables of walrusd. New settings are variables, because 0.3.0 ignores unknown ones. */}}
{{- define "walrus.env" -}}
{{- $settings := .Values.settings | default dict -}}
env:
  - name: POD_NAME
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - name: POD_NAMESPACE
    valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
  - name: POD_INDEX
    valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
  # Kubernetes copies this label from the machine since 1.35.
  - name: POD_ZONE
    valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
  - name: WALRUS_NODE_GATE_ADDRESS
    value: $(POD_NAME).$(POD_NAMESPACE).svc:6001
  {{- if not (or (hasKey $settings "cluster.replace-lost-disk") (hasKey ($settings.cluster | default dict) "replace-lost-disk")) }}
  - name: WALRUS_CLUSTER_REPLACE_LOST_DISK
    value: "true"
  {{- end }}
  {{- if eq (.Values.zones | default "soft") "hard" }}
  - name: WALRUS_NODE_RACK_REQUIRED
    value: "true"
  {{- end }}
  {{- if include "walrus.tls" . }}
  # For walrusctl. walrusd has a flag with another directory.
  - name: WALRUS_TLS_DIR
    value: /etc/walrus-admin
  {{- end }}
  {{- with .Values.env }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- with .Values.envFrom }}
envFrom: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The files of walrusd and walrusctl, without the data. */}}
{{- define "walrus.mounts" -}}
- {name: settings, mountPath: /etc/walrus, readOnly: true}
{{- if include "walrus.tls" . }}
- {name: tls, mountPath: /etc/walrus-tls}
- {name: tls-admin, mountPath: /etc/walrus-admin, readOnly: true}
{{- end }}
{{- with .Values.volumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* Their volumes. With `early`, cert-manager may not have been asked for its secrets yet. */}}
{{- define "walrus.volumes" -}}
{{- $root := .root }}
{{- $optional := and (not (empty .early)) (not (empty ($root.Values.tls.issuer).name)) -}}
- name: settings
  downwardAPI:
    items:
      - {path: walrusd.yaml, fieldRef: {fieldPath: "metadata.annotations['walrus/config']"}}
{{- if include "walrus.tls" $root }}
- name: tls
  {{- if $optional }}
  emptyDir: {medium: Memory}
  {{- else }}
  # New certificates are used without a restart.
  projected:
    defaultMode: 0440
    sources:
      {{- with $root.Values.tls.secret }}
      - secret: {name: {{ . }}}
      {{- end }}
      {{- range $kind, $authority := dict "server" "ca.pem" "peer" "node-ca.pem" }}
      {{- with include "walrus.secret" (dict "root" $root "kind" $kind) }}
      - secret:
          name: {{ . }}
          items:
            - {key: tls.crt, path: {{ $kind }}.pem}
            - {key: tls.key, path: {{ $kind }}.key}
            - {key: ca.crt, path: {{ $authority }}}
      {{- end }}
      {{- end }}
  {{- end }}
{{- $authority := include "walrus.authority" $root | fromYaml }}
- name: tls-admin
  projected:
    defaultMode: 0440
    sources:
      - secret:
          name: {{ $authority.name }}
          optional: {{ $optional }}
          items: [{key: {{ $authority.key }}, path: ca.pem}]
      {{- with include "walrus.secret" (dict "root" $root "kind" "admin") }}
      - secret:
          name: {{ . }}
          optional: {{ $optional }}
          items: [{key: tls.crt, path: admin.pem}, {key: tls.key, path: admin.key}]
      {{- end }}
{{- end }}
{{- with $root.Values.volumes }}
{{ toYaml . }}
{{- end }}
{{- end }}
