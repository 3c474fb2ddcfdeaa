# quorate in a container, for computers with an unsupported operating system. See docs/how-to/run-in-a-container.md.
#   podman build -t quorate -f Containerfile .
#   podman run -d --name quorate --privileged --cgroupns=private --cpu-shares=8192 --tmpfs /run -v quorate:/var/lib/quorate quorate
#   podman exec -it quorate quorate up

# Debian 12 with Node 22. For a registry of your own: --build-arg BASE=registry.example/node:22-bookworm-slim
ARG BASE=docker.io/library/node:22-bookworm-slim

# Compiles quorate in the image, because Node packages that were installed on a Mac do not work there.
FROM ${BASE} AS build
WORKDIR /clone
COPY . .
RUN npm pack && mkdir /package && tar -xzf quorate-*.tgz -C /package --strip-components=1

FROM ${BASE}
RUN apt-get update \
 && apt-get install -y --no-install-recommends \
      ca-certificates debian-archive-keyring gcc iproute2 kmod libc6-dev libseccomp-dev mmdebstrap openssh-client pkg-config procps \
      systemd-container \
 && rm -rf /var/lib/apt/lists/*
COPY --from=build /package /opt/quorate
RUN ln -s /opt/quorate/dist/cli/main.js /usr/local/bin/quorate
# The Kubernetes components and the disks of the machines, in one volume on the host's disk: so the machines share the files of the images.
ENV QUORATE_CACHE=/var/lib/quorate/cache
VOLUME /var/lib/quorate
# With control groups version 1 alone, systemd in the machines waits 90 s for the end of a killed service, so version 2 is mounted beside them.
# systemd-nspawn derives addresses from the machine ID, which images do not have. Bash reaps orphaned processes.
CMD ["bash", "-c", "cd /sys/fs/cgroup; [ -e cgroup.controllers ] || { mkdir -p unified && mount -t cgroup2 cgroup2 unified; }; systemd-machine-id-setup; trap exit TERM; while :; do sleep 1d & wait $!; done"]
