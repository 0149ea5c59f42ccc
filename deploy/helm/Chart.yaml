apiVersion: v2
name: etcd
description: A cluster of stock etcd members, prepared by etcdinit
type: application
version: 1.3.0
appVersion: 3.6.16
kubeVersion: ">=1.27.0-0"
home: https://github.com/etcdinit/etcdinit
sources:
- https://github.com/etcdinit/etcdinit
keywords: [etcd, etcdinit, discovery]
