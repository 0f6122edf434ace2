# kbroker on a small base with a shell, laid out as the apache/kafka image is: compose files, Testcontainers and whatever else was
# made for that one start it in the same way. Built from the root of the repository:
#
#   docker build -f internal/release/container/Dockerfile -t kbroker .

FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# Without this argument the version comes from git. The context lacks the tests and the manual, so git cannot tell what is modified.
ARG VERSION
RUN GOFLAGS=-buildvcs=false make build VERSION="${VERSION:-$(git describe --tags --always || echo unknown)}"
RUN internal/release/container/layout bin/kbroker /image

FROM debian:stable-slim
ARG VERSION
LABEL org.opencontainers.image.title=kbroker org.opencontainers.image.version=$VERSION org.opencontainers.image.licenses=Apache-2.0
ENV PATH=$PATH:/opt/kafka/bin
# The base has no certificate authorities. OAuth providers and clusters with public certificates need them.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /src/bin/kbroker /usr/local/bin/
COPY --from=build --chown=1000:1000 /image/ /
USER 1000:1000
# The default of log.dirs is relative to this directory.
WORKDIR /var/lib/kafka/data
VOLUME /var/lib/kafka/data
EXPOSE 9092 9644
# The start script gives the check the same configuration as the node.
HEALTHCHECK --interval=5s --timeout=5s --start-period=5m CMD ["/etc/kafka/docker/run", "ready"]
CMD ["/etc/kafka/docker/run"]
