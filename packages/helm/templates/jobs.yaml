{{- $replicas := int .Values.replicas }}
{{- $before := include "walrus.nodesBefore" . | int }}
{{- $endpoint := printf "%s:7071" (include "walrus.host" .) }}
{{- $isDefined := not (empty (or .Values.definition .Values.passwords)) }}
{{- $prune := not (empty (.Values.apply).prune) }}
{{- /* Nothing may keep an operator from stopping all nodes. */}}
{{- if $replicas }}

{{- /* A cluster that is about to grow may reject a definition that fits it afterwards. */}}
{{- $canPlan := and .Release.IsUpgrade (le $replicas $before) }}
{{- $variables := dict "has_issuer" (not (empty (.Values.tls.issuer).name)) "is_defined" $isDefined "prune" $prune "endpoint" (ternary $endpoint "" $canPlan) }}
{{- include "walrus.job" (dict "root" . "name" "check" "script" "check" "hook" "pre-install,pre-upgrade" "variables" $variables "args" (include "walrus.args" .)) }}

{{- $variables = dict "endpoint" $endpoint "nodes" $replicas "remove" (join "," .Values.removeNodes) "is_shrinking" (lt $replicas $before) }}
{{- include "walrus.job" (dict "root" . "name" "resize" "script" "resize" "hook" "pre-upgrade" "weight" 1 "variables" $variables) }}

{{- /* Helm runs this when it returns to this revision. */}}
{{- $variables = dict "endpoint" $endpoint "nodes" $replicas "remove" "" "is_shrinking" false }}
{{- include "walrus.job" (dict "root" . "name" "rollback" "script" "resize" "hook" "pre-rollback" "variables" $variables) }}

{{- if $isDefined }}
{{- $digest := list .Values.definition $prune | toJson | sha256sum | trunc 8 }}
{{- $variables = dict "endpoint" $endpoint "nodes" $replicas "prune" $prune "confirm" ((.Values.apply).confirm | default "") "digest" $digest }}
{{- include "walrus.job" (dict "root" . "name" "apply" "script" "apply" "hook" "post-install,post-upgrade" "variables" $variables) }}
{{- end }}
{{- end }}
