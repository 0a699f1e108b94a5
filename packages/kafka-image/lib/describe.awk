# Turns the output of `walrusctl topic describe -o json`, which has one value on each line, into that of
# `kafka-topics --describe`. The variable `only` is empty, "under-replicated" or "unavailable".

function value(    text) {
    text = $0
    sub(/^ *("[a-z_]+": )?"?/, "", text)
    sub(/"?,?$/, "", text)
    return text
}

function append(list, item) {
    return list == "" ? item : list "," item
}

function count(list,    items) {
    return split(list, items, ",")
}

function is_wanted() {
    if (only == "under-replicated") return count(nodes["in_sync"]) < count(nodes["replicas"])
    if (only == "unavailable") return field["leader"] == "null"
    return 1
}

/^  "/ { split($0, parts, "\""); section = parts[2] }
/^  "topic"/ { topic = value() }
/^    [{]/ { split("", nodes) }
/^      "/ { split($0, parts, "\""); key = parts[2]; field[key] = value() }
/^        [0-9]/ { nodes[key] = append(nodes[key], value()) }

/^    [}]/ && section == "partitions" {
    if (partitions++ == 0) factor = count(nodes["replicas"])
    if (is_wanted()) {
        leader = field["leader"] == "null" ? "none" : field["leader"]
        lines[++wanted] = "\tTopic: " topic "\tPartition: " field["partition"] "\tLeader: " leader \
            "\tReplicas: " nodes["replicas"] "\tIsr: " nodes["in_sync"]
    }
}

/^    [}]/ && section == "configs" && field["default"] == "false" {
    configs = append(configs, field["name"] "=" field["value"])
}

END {
    if (only == "" && topic != "") {
        print "Topic: " topic "\tPartitionCount: " partitions "\tReplicationFactor: " factor "\tConfigs: " configs
    }
    for (line = 1; line <= wanted; line++) print lines[line]
}
