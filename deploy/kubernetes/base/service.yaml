# This headless Service publishes an _etcd-server._tcp and an _etcd-client._tcp SRV record for each member.
apiVersion: v1
kind: Service
metadata:
  name: etcd
spec:
  clusterIP: None
  # Members must find each other before any of them is ready.
  publishNotReadyAddresses: true
  ports:
  # The port names determine the names of the SRV records.
  - name: etcd-client
    port: 2379
  - name: etcd-server
    port: 2380
---
# This Service is for clients, and routes only to members that are ready.
apiVersion: v1
kind: Service
metadata:
  name: etcd-client
spec:
  ports:
  - name: etcd-client
    port: 2379
