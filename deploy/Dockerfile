# An image with one static binary and nothing else. From the top of the repository:
#   docker build -f deploy/Dockerfile -t logmesh .
# --build-arg VERSION=v1.2.3 replaces the number of the sources.
FROM golang:1.26.6-bookworm AS build
ARG VERSION
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN mkdir -p /out/data \
	&& CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -X 'main.version=${VERSION}'" -o /out/logmesh ./cmd/logmesh

FROM scratch
COPY --from=build /out/logmesh /logmesh
# Whoever has this number on the host owns the data: there is no /etc/passwd here.
COPY --from=build --chown=65532:65532 /out/data /data
USER 65532:65532
ENV LOGMESH_DATA=/data \
	LOGMESH_LISTEN=/ip4/0.0.0.0/tcp/4001,/ip4/0.0.0.0/udp/4001/quic-v1
VOLUME /data
EXPOSE 4001/tcp 4001/udp
STOPSIGNAL SIGTERM
# It answers. Whether the group is usable is what /readyz and `logmesh status` say.
HEALTHCHECK --interval=10s --timeout=5s --start-period=5m CMD ["/logmesh", "status", "--timeout", "4s", "--format", "{{.Phase}}"]
ENTRYPOINT ["/logmesh"]
CMD ["run"]
