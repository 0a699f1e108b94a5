{{- /* What the schema cannot say. This file renders nothing, and stops Helm before it changes anything. */}}
{{- $name := include "walrus.name" . }}
{{- $replicas := int .Values.replicas }}

{{- with .Values.tls }}
{{- if gt (list .secret (or .server .peer) (.issuer).name | compact | len) 1 }}
{{- fail "tls: give only one of these: secret, or server and peer, or issuer" }}
{{- end }}
{{- if ne (empty .server) (empty .peer) }}
{{- fail "tls: server and peer belong together" }}
{{- end }}
{{- end }}
{{- $tls := include "walrus.tls" . }}
{{- $needsLogin := and $tls (eq .Values.tls.mode "required") }}
{{- $admin := include "walrus.secret" (dict "root" . "kind" "admin") }}
{{- if and $admin (not $tls) }}
{{- fail "tls.admin has no effect without TLS: also give tls.secret, or tls.server and tls.peer" }}
{{- end }}
{{- if and $needsLogin (not $admin) (or .Values.definition .Values.passwords .Values.removeNodes) }}
{{- fail "with TLS, definition, passwords and removeNodes need an administrator's certificate: name its secret in tls.admin" }}
{{- end }}
{{- $settings := .Values.settings | default dict }}
{{- if and $tls (eq .Values.tls.mode "off") }}
{{- fail "tls.mode=off would make the probes fail, which use HTTPS: to run without TLS, give no certificates" }}
{{- end }}
{{- range $section, $port := dict "client" 9091 "raft" 6001 "admin" 7071 }}
{{- $given := or (get $settings (printf "%s.port" $section)) (get (get $settings $section | default dict) "port") }}
{{- if and $given (ne (int $given) $port) }}
{{- fail (printf "the services and probes of the chart use the port %d: remove settings.%s.port" $port $section) }}
{{- end }}
{{- end }}
{{- $hasOpenMetrics := or (get $settings "admin.open-metrics") (get ($settings.admin | default dict) "open-metrics") }}
{{- if and $needsLogin (.Values.monitoring).podMonitor (not .Values.monitoring.tokenSecret) (not $hasOpenMetrics) }}
{{- fail "with TLS, Prometheus needs a login: give monitoring.tokenSecret, or set settings.admin.open-metrics" }}
{{- end }}

{{- with .Values.outside }}
{{- if eq (.type | default "NodePort") "LoadBalancer" }}
{{- if not (contains "{node}" .host) }}
{{- fail "outside: each load balancer needs a name of its own, so host must contain {node}, as in kafka-{node}.example.org" }}
{{- end }}
{{- else if and .host (or (mod .firstPort 10) (gt $replicas 10)) }}
{{- fail "outside: firstPort must end in 0, and there can be ten replicas; for more, use the type LoadBalancer" }}
{{- end }}
{{- end }}

{{- if and .Values.maintenance $replicas }}
{{- fail "maintenance needs the volumes of stopped nodes: set replicas=0, or end it with --set-json 'maintenance=[]'" }}
{{- end }}
{{- range .Values.peers }}
{{- if and $replicas (ge (int .) $replicas) }}
{{- fail (printf "peers names node %d, which replicas=%d does not run: take it out of peers" (int .) $replicas) }}
{{- end }}
{{- end }}

{{- /* A name that stayed in removeNodes would permit the next removal, too. */}}
{{- $named := list }}
{{- range .Values.removeNodes }}
{{- $named = append $named (int .) }}
{{- if lt (int .) $replicas }}
{{- fail (printf "removeNodes names node %d, which replicas=%d would run. To remove it, lower replicas. If it has been removed, it can return only with an empty volume: kubectl delete pvc data-%s-%d, then --set-json 'removeNodes=[]'" (int .) $replicas $name (int .)) }}
{{- end }}
{{- end }}
{{- $before := include "walrus.nodesBefore" . | int }}
{{- $leaving := untilStep $replicas $before 1 }}
{{- range $leaving }}
{{- if and $replicas (not (has . $named)) }}
{{- fail (printf "the cluster has %d nodes, and replicas=%d would take some away. To move their records to the others and remove them, add --set 'removeNodes={%s}'" $before $replicas (join "," $leaving)) }}
{{- end }}
{{- end }}

{{- /* Kubernetes would reject this too, but after other changes, and without a next step. */}}
{{- $size := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "metadata" "annotations" "walrus/storage-size" "" }}
{{- if and $size (ne $size (toString .Values.storage.size)) }}
{{- $claims := printf "kubectl -n %s get pvc -l app.kubernetes.io/name=walrus,app.kubernetes.io/instance=%s -o name" .Release.Namespace .Release.Name }}
{{- $patch := printf `{"spec":{"resources":{"requests":{"storage":"%v"}}}}` .Values.storage.size }}
{{- fail (printf "storage.size is %s, and Kubernetes cannot change it in a StatefulSet. Grow the claims, delete the StatefulSet without its pods, and repeat this command:\n  %s | xargs kubectl -n %s patch -p '%s'\n  kubectl -n %s delete statefulset %s --cascade=orphan" $size $claims .Release.Namespace $patch .Release.Namespace $name) }}
{{- end }}
