apiVersion: v2
name: chronik
description: A Kafka-compatible streaming broker whose topics can be searched, and its operator
type: application
home: https://github.com/chronik-stream/chronik
kubeVersion: '>= 1.31.0-0'
# `make dist` replaces these two.
version: 0.0.0-dev
appVersion: dev
