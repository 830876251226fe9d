apiVersion: v2
name: metad
description: Partitioned metadata you can trust and query, on Raft over NATS
type: application
# Both are the version in package.json.
version: 0.12.0
appVersion: 0.12.0
kubeVersion: '>=1.27.0-0'
