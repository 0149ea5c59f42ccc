# Adds the etcdinit binary to the official etcd image and makes it the entrypoint.
ARG ETCDINIT=etcdinit
ARG ETCD=gcr.io/etcd-development/etcd:v3.6.18
FROM ${ETCDINIT} AS etcdinit
FROM ${ETCD}
COPY --from=etcdinit /etcdinit /usr/local/bin/etcdinit
ENTRYPOINT ["/usr/local/bin/etcdinit"]
