# kmsd in a container: a static binary, and the authorities that vouch for servers on the internet.
#
#     docker build --pull --tag kmsd .
#
# See docs/operate/containers.md.

# The tag selects Go's newest patch release, and "kmsd version" prints which one that was.
FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# The release workflow runs this stage on the builder's own platform, and Go cross-compiles.
ARG TARGETARCH
RUN CGO_ENABLED=0 GOARCH=$TARGETARCH go build -mod=readonly -trimpath -ldflags="-s -w" -o /out/kmsd ./cmd/kmsd
RUN GOARCH=$TARGETARCH deploy/package/licenses kmsd >/out/copyright
# Volumes take owner and mode from the image's directories.
RUN install -d -m 0700 /out/root/var/lib/kmsd /out/root/media/kmsd-seal /out/root/var/backups/kmsd && \
    install -d -m 0755 /out/root/etc/kmsd && install -d -m 1777 /out/root/tmp

# The job that creates the cluster of deploy/compose. Unlike the nodes, it needs a shell.
FROM build AS compose-bootstrap
RUN install /out/kmsd /kmsd && install deploy/compose/bootstrap /bootstrap && \
    install -d -m 0700 -o 65532 -g 65532 /handover /kms1/data /kms1/seal /kms2/data /kms2/seal /kms3/data /kms3/seal && \
    install -d -m 0755 -o 65532 -g 65532 /ca
USER 65532:65532
ENTRYPOINT ["/bootstrap"]

FROM scratch
COPY --from=build --chown=65532:65532 /out/root/ /
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/copyright /usr/share/doc/kmsd/
COPY --from=build /out/kmsd /kmsd
# Not root, by number: there is no /etc/passwd.
USER 65532:65532
ENV PATH=/ \
    KMSD_DATA=/var/lib/kmsd \
    KMSD_SEAL=file:/media/kmsd-seal/seal.key \
    KMSD_DEV_SOCKET=/tmp/kmsd-dev.sock
# All that a server ever writes; "kmsd dev" also uses /tmp. Run it with a read-only root file system.
VOLUME ["/var/lib/kmsd", "/media/kmsd-seal"]
# API; cluster port.
EXPOSE 9400/tcp 9500/tcp 9500/udp
STOPSIGNAL SIGTERM
# Over the admin socket of the server or of "kmsd dev". A node that waits for a
# majority is not healthy, and must not be restarted for that.
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["/kmsd", "status"]
ENTRYPOINT ["/kmsd"]
CMD ["server"]
