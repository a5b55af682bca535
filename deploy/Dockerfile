# An image with the two programs and no shell. In the root of the source:
#   docker build --file deploy/Dockerfile --tag coxswain .
# The server listens on all addresses, so it needs COXSWAIN_SUPER_USER_FILE or
# COXSWAIN_ALLOW_ANONYMOUS=true to start; see docs/install.md#docker.
FROM golang:1.27 AS build
WORKDIR /source
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags='-s -w' -o /programs/ ./cmd/coxswain ./cmd/cox && mkdir -p /writable/data /writable/tls
RUN CGO_ENABLED=0 deploy/licenses >THIRD_PARTY_LICENSES

FROM scratch
COPY --from=build /programs/ /bin/
COPY --from=build /source/LICENSE /source/THIRD_PARTY_LICENSES /usr/share/doc/coxswain/
# For HTTPS health checks and trace collectors.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build --chown=65532:65532 /writable/ /
USER 65532:65532
ENV PATH=/bin COXSWAIN_DATA_DIR=/data COXSWAIN_CLIENT_ADDR=:7181 COXSWAIN_ADMIN_ADDR=:7183
EXPOSE 7181 7182 7183
VOLUME /data
# A first start waits for the other members.
HEALTHCHECK --interval=10s --timeout=6s --start-period=10m CMD ["/bin/coxswain", "health"]
ENTRYPOINT ["/bin/coxswain"]
CMD ["serve"]
