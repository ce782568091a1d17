apiVersion: v2
name: balsa
description: A replicated key-value store with the etcd v3 API
type: application
version: 0.9.0-dev
appVersion: 0.9.0-dev
kubeVersion: ">=1.27.0-0"
home: https://github.com/balsa-raft/balsa
keywords: [etcd, raft, key-value]
