# Both programs in one image: stock etcd, and etcdinit, which starts it.
ARG ETCDINIT=etcdinit
ARG ETCD=gcr.io/etcd-development/etcd:v3.6.18
FROM ${ETCDINIT} AS etcdinit
FROM ${ETCD}
COPY --from=etcdinit /etcdinit /usr/local/bin/etcdinit
ENTRYPOINT ["/usr/local/bin/etcdinit"]
