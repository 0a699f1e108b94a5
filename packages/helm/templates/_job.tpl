{{/*
A hook that runs files/SCRIPT.sh in the image of the nodes, with their variables and files.

  root, name, script   the chart's context, the end of the Job's name, and the script
  hook, weight         when it runs
  variables            for the script
  args                 its arguments, as a list in YAML
*/}}
{{- define "walrus.job" -}}
{{- $root := .root }}
{{- $values := $root.Values }}
{{- $labels := include "walrus.otherLabels" (dict "root" $root "role" "job") }}
{{- $definition := $values.definition | default dict | deepCopy }}
{{- range $user, $_ := $values.passwords }}
{{- $file := dict "password-file" (printf "/etc/walrus-job/password-%s" (urlquery $user)) }}
{{- $definition = mergeOverwrite $definition (dict "users" (dict $user $file)) }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "walrus.name" $root }}-{{ .name }}
  labels: {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-weight: {{ .weight | default 0 | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
spec:
  backoffLimit: 0
  # A Job that failed stays for its log, and an uninstall does not delete hooks.
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
        apps.kubernetes.io/pod-index: "0"
        {{- with ($values.jobs).podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations: {{- include "walrus.settings" $root | nindent 8 }}
        walrus/definition: | {{- toYaml $definition | nindent 10 }}
        {{- with ($values.jobs).podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "walrus.pod" $root | nindent 6 }}
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      {{- if eq ($values.zones | default "soft") "hard" }}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions: [{key: topology.kubernetes.io/zone, operator: Exists}]
      {{- end }}
      containers:
        - name: {{ .name }}
          {{- include "walrus.container" $root | nindent 10 }}
          command:
            - sh
            - -c
            - |
              {{- range $key, $value := .variables }}
              {{ $key }}={{ squote $value }}
              {{- end }}
              {{- $root.Files.Get (printf "files/%s.sh" .script) | trim | nindent 14 }}
            - {{ .name }}
          {{- with .args }}
          args: {{- . | nindent 12 }}
          {{- end }}
          {{- include "walrus.env" $root | nindent 10 }}
          resources: {{- include "walrus.smallResources" (dict "root" $root "cpu" "100m") | nindent 12 }}
          volumeMounts:
            - {name: walrus-job, mountPath: /etc/walrus-job, readOnly: true}
            {{- include "walrus.mounts" $root | nindent 12 }}
      volumes:
        - name: walrus-job
          projected:
            defaultMode: 0440
            sources:
              - downwardAPI:
                  items:
                    - {path: definition.yaml, fieldRef: {fieldPath: "metadata.annotations['walrus/definition']"}}
              {{- range $user, $secret := $values.passwords }}
              # A missing secret makes the script fail with its reason, instead of a pod that never starts.
              - secret:
                  name: {{ $secret.secret }}
                  optional: true
                  items: [{key: {{ $secret.key | default "password" | quote }}, path: "password-{{ urlquery $user }}"}]
              {{- end }}
        {{- include "walrus.volumes" (dict "root" $root "early" (hasPrefix "pre-" .hook)) | nindent 8 }}
{{- end }}
