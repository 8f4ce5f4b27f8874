#!/bin/sh
# Tries the manual's steps for containers in a real Podman, as root of Debian 12. `make test-containers` runs both:
#
#     podman.sh FOLDER build             builds the image from the working tree, with the manual's command
#     podman.sh FOLDER test [ARGUMENT]   runs test_podman.py with that image; the arguments go to pytest
#
# Podman keeps its settings, images and volumes in FOLDER, and runs in private namespaces. So it sees no container of
# this machine, and leaves no process, mount or firewall rule behind. It asks no registry.
set -eu

if [ $# -lt 2 ] || { [ "$2" != build ] && [ "$2" != test ]; }; then
  echo "usage: podman.sh FOLDER build | test [ARGUMENT...]" >&2
  exit 2
fi
if [ "$(id -u)" != 0 ]; then
  echo "podman.sh makes namespaces and mounts, so run it as root." >&2
  exit 2
fi
source=$(cd "$(dirname "$0")/../.." && pwd)
folder=$(realpath -m "$1")
step=$2

# The script starts itself again as process 1 of the namespaces. Only the build has the machine's network, for apt.
if [ "${CORACLE_PODMAN_FOLDER:-}" != "$folder" ]; then
  network=
  if [ "$step" = test ]; then network=--net; fi
  CORACLE_PODMAN_FOLDER=$folder exec unshare --mount --pid --kill-child --mount-proc $network "$0" "$@"
fi
shift 2

mkdir -p "$folder"
export CONTAINERS_CONF="$folder/containers.conf" CONTAINERS_STORAGE_CONF="$folder/storage.conf"
cat >"$CONTAINERS_CONF" <<END
[containers]
cgroups = "disabled"
log_driver = "k8s-file"
default_ulimits = []
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
pull_policy = "never"
[network]
network_backend = "netavark"
network_config_dir = "$folder/networks"
END
cat >"$CONTAINERS_STORAGE_CONF" <<END
[storage]
driver = "overlay"
graphroot = "$folder/storage"
runroot = "/run/containers/storage"
END

# Podman keeps its state and its locks in these two folders. With systemd-resolved, resolv.conf is a link into /run.
resolver_file=$(realpath /etc/resolv.conf)
resolver=$(cat "$resolver_file")
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /dev/shm
if [ ! -e "$resolver_file" ]; then
  mkdir -p "$(dirname "$resolver_file")"
  echo "$resolver" >"$resolver_file"
fi
cd "$source"

if [ "$step" = build ]; then
  # A minimal system from the machine's Debian mirror takes the place of the base image.
  base=docker.io/library/debian:trixie-slim
  if ! podman image exists $base; then
    # shellcheck source=test/debian/systems.sh
    . "$source/test/debian/systems.sh"
    copy_system trixie "$folder/base"
    tar -C "$folder/base" -c . | podman import --change 'ENV PATH=/usr/sbin:/usr/bin:/sbin:/bin' - $base
    rm -rf "$folder/base"
  fi
  command=$(grep '^    podman build ' docs/reference/containers.md)
  BUILDAH_ISOLATION=chroot sh -c "$command"
else
  # crun refuses a machine that has both versions of control groups. This hides one from this namespace only.
  if mountpoint -q /sys/fs/cgroup/unified; then umount /sys/fs/cgroup/unified; fi
  ip link set lo up
  /usr/bin/python3 -B -m pytest -q -p no:cacheprovider test/containers/test_podman.py "$@"
fi
