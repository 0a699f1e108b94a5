apiVersion: v2
name: walrus
description: Walrus, a Kafka-compatible broker cluster
type: application
version: 0.6.0
appVersion: 0.6.0
# The label apps.kubernetes.io/pod-index, from which a node has its number.
kubeVersion: ">=1.28.0-0"
keywords: [kafka, broker, streaming]
