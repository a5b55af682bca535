#!/usr/bin/env bash
# image.sh DIR builds deploy/Dockerfile and two auxiliary images into archives in DIR. It runs in the
# checkout, in private mount and network namespaces.
#
# The image "host" is empty and expects the host's /usr to be mounted. It stands in for the Go image,
# with the host's toolchain and caches, and runs the tests' Python clients. "released" has the
# server of the previous release, whose source must be in DIR/released.
set -euo pipefail
out=$1
mount -t tmpfs tmpfs /run
mkdir "$out/lib"
mount --bind "$out/lib" /var/lib
build() { buildah --storage-driver vfs bud --quiet --pull-never --format docker --isolation chroot "$@"; }
save() { buildah --storage-driver vfs push --quiet "$1" "docker-archive:$out/$2.tar:docker.io/library/$2:latest"; }

mkdir -p "$out"/host/root/{tmp,etc/ssl/certs}
cp -P /bin /lib /lib64 "$out/host/root"
cp /etc/ssl/certs/ca-certificates.crt "$out/host/root/etc/ssl/certs"
cp -L "$(command -v catatonit)" "$out/host/root/init"
cat >"$out/host/Dockerfile" <<END
FROM scratch
COPY root/ /
ENV PATH=/goroot/bin:/usr/bin GOMODCACHE=/modules GOCACHE=/cache GOPROXY=off GOFLAGS="$(go env GOFLAGS)"
CMD ["/init", "-P"]
END
base=$(sed -n 's/^FROM \(.*\) AS build$/\1/p' deploy/Dockerfile)
build --tag "$base" "$out/host"
save "$base" host

build --tag coxswain --file deploy/Dockerfile --ignorefile deploy/Dockerfile.dockerignore \
	--volume /usr:/usr:ro --volume "$(go env GOROOT):/goroot:ro" \
	--volume "$(go env GOMODCACHE):/modules" --volume "$(go env GOCACHE):/cache" .
save coxswain coxswain

mkdir -p "$out/released/image"
CGO_ENABLED=0 GOPROXY=off go build -C "$out/released" -o image/ ./cmd/coxswain
printf 'FROM coxswain\nCOPY coxswain /bin/\n' >"$out/released/image/Dockerfile"
build --tag released "$out/released/image"
save released released
find "$out/released" -name '*.go' -delete # or gofmt would check them
