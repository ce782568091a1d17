# An image with the binary and CA certificates, which runs as an unprivileged user. From the repository root:
#
#   docker build -t balsa -f deploy/docker/Dockerfile .
#   docker run -p 127.0.0.1:2379:2379 -v balsa:/var/lib/balsa balsa     # a single-member cluster, to try it
#
# compose.yml, beside this file, starts three members. To replace etcd's image, use the one of "make release" instead.

FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG VERSION
RUN CGO_ENABLED=0 go build -trimpath -ldflags="-s -w ${VERSION:+-X main.version=$VERSION}" -o /out/bin/ ./cmd/balsa \
 && ln -s balsa /out/bin/etcd && install -d -m 700 /out/lib/balsa && install -d -m 1777 /out/root/tmp

FROM scratch
COPY --from=build /out/root /
COPY --from=build /out/bin /usr/local/bin
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
# A new volume gets the owner and mode of this directory. A bind mount does not: chown it to 65532 first.
COPY --from=build --chown=65532:65532 /out/lib /var/lib
USER 65532:65532
WORKDIR /var/lib/balsa
VOLUME /var/lib/balsa
# These are defaults for flags. They have etcd's names, so that users can change them with BALSA_DATA_DIR and the like:
# these win. Beside a configuration file they never turn off TLS or widen a listener: name the listen URLs in the file.
ENV ETCD_DATA_DIR=/var/lib/balsa \
    ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 \
    ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380
EXPOSE 2379 2380
# There is no HEALTHCHECK. Swarm kills a container that fails it, so members that wait for each other would never meet.
# compose.yml has one: there, nothing acts on its result.
ENTRYPOINT ["/usr/local/bin/balsa"]
CMD ["server"]
