apiVersion: v2
name: etcd
version: 0.0.1
description: >-
  Our own stand-in for a release of Bitnami's etcd chart, with the same object names, selector, claims,
  paths, user and URLs. It runs stock etcd without Bitnami's scripts.
