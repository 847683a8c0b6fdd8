apiVersion: v2
name: sluice
description: A Kafka-compatible distributed event log and stream-processing platform
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: '>=1.28.0-0'
keywords: [kafka, streaming, queue]
