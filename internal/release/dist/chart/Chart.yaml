apiVersion: v2
name: kbroker
description: A Kafka-compatible broker cluster
type: application
kubeVersion: ">=1.27.0-0"
# `make dist` fills in both versions.
version: 0.0.0
appVersion: latest
