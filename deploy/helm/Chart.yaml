apiVersion: v2
name: etcd
description: Boots a stock etcd cluster from DNS SRV records, with etcdinit as its init container
type: application
version: 1.15.0
appVersion: 3.6.18
kubeVersion: ">=1.27.0-0"
home: https://github.com/etcdinit/etcdinit
sources:
- https://github.com/etcdinit/etcdinit
keywords: [etcd, etcdinit, discovery]
