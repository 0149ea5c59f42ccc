apiVersion: v2
name: ordered
description: Stock etcd in ordered pods, as user 1000, without values for etcdinit's lines.
version: 0.1.0
