apiVersion: v2
name: etcd
description: Runs an upstream etcd cluster that etcdinit bootstraps from DNS SRV records
type: application
version: 1.24.0
appVersion: 3.6.18
kubeVersion: ">=1.27.0-0"
home: https://github.com/etcdinit/etcdinit
sources:
- https://github.com/etcdinit/etcdinit
keywords: [etcd, etcdinit, discovery]
