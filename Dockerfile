# The image has only one static binary, and the CAs of public web servers (for a snapshot at an https URL):
# no shell, no /tmp.
#
#   docker build -t etcdinit --build-arg REVISION="$(tools/revision)" .
#
# BUILDER is any image with a shell, Debian's CA file, and the Go version that go.mod names, or a newer one.
# GOPROXY, GOFLAGS and GONOSUMDB are passed to the Go command: with GOPROXY=file:///modules and
# a builder that has the modules there, the build needs no network (e2e/docker does this).
ARG BUILDER=golang:1.27
FROM ${BUILDER} AS build
ARG GOPROXY
ARG GOFLAGS
ARG GONOSUMDB
ARG VERSION=v1.24.0
ARG REVISION=unknown
ENV CGO_ENABLED=0 GOWORK=off
WORKDIR /src
# The modules first: they change less often than the sources.
COPY go.mod go.sum ./
RUN ["go", "mod", "download"]
COPY . .
RUN tools/compile -buildvcs=false -o /out/etcdinit ./cmd/etcdinit

FROM scratch
ARG VERSION=v1.24.0
ARG REVISION=unknown
LABEL org.opencontainers.image.title="etcdinit" \
      org.opencontainers.image.description="Boots an etcd cluster from DNS SRV records with one static configuration, as an init container" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.url="https://github.com/etcdinit/etcdinit" \
      org.opencontainers.image.source="https://github.com/etcdinit/etcdinit" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}"
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/etcdinit /etcdinit
USER 65532:65532
ENTRYPOINT ["/etcdinit"]
