#!/bin/sh
# Follows the operator's pages with the real package, on hosts that each boot Debian with systemd, sshd and sudo:
#
#     manual.sh BUILD [OPTIONS OF PYTEST]
#
# BUILD is the folder of a finished build. The hosts have this machine's release of Debian, which is installed in
# BUILD/debian. The tests are those of test/cluster/manual/test_manual_operations.py. Takes root, through sudo where one is not.
set -eu

if [ "$(id -u)" != 0 ]; then exec sudo "$0" "$@"; fi

source=$(cd "$(dirname "$0")/../.." && pwd)

# manual.sh --boot FOLDER NETWORK: harness/machines.py starts each host so, in a mount namespace of its own.
if [ "$1" = --boot ]; then
  folder=$2
  # shellcheck source=test/debian/systems.sh
  . "$source/test/debian/systems.sh"
  mount -t tmpfs tmpfs "$folder"
  cd "$folder"
  mkdir changes work root
  mount -t overlay -o "lowerdir=$CORACLE_DEBIAN,upperdir=changes,workdir=work" overlay root
  boot_seconds=1800
  boot "$folder/root" "$3"
  exit
fi

build=$(cd "$1" && pwd)
shift
folder=$build/debian
# shellcheck source=test/debian/systems.sh
. "$source/test/debian/systems.sh"
# shellcheck disable=SC1091
release=$(. /etc/os-release && echo "$VERSION_CODENAME")
system=$folder/$release-manual

rm -rf "$folder/package"
(cd "$build" && cpack -G DEB -B "$folder/package")
if [ ! -e "$system.complete" ]; then
  copy_system "$release" "$system"
  # The hosts have no way to a mirror, so they get the package's dependencies now.
  # shellcheck disable=SC2016 # for the inner shell
  run_in "$system" sh -ec '
    apt-get -qq update
    apt-get -qq install --no-install-recommends systemd systemd-sysv dbus openssh-server sudo curl jq openssl rclone
    apt-get -qq satisfy --no-install-recommends "$0"
    rm -r /var/lib/apt/lists/*
    systemctl mask systemd-sysctl systemd-binfmt systemd-modules-load
    ssh-keygen -q -t ed25519 -N "" -f /root/.ssh/id_ed25519
    cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
    echo "db* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/root/.ssh/known_hosts
  ' "$(dpkg-deb --field "$folder"/package/coracle_*.deb Depends)" >"$system.log"
  touch "$system.complete"
fi

# The hosts begin with the same package under a lower version, so that apt has something to upgrade.
cp "$folder"/package/coracle_*.deb "$system/srv/upgrade.deb"
dpkg-deb -R "$system/srv/upgrade.deb" "$folder/package/first"
sed -i 's/^Version: .*/&~first/' "$folder/package/first/DEBIAN/control"
dpkg-deb -Znone -b "$folder/package/first" "$system/root/coracle_first.deb"

CORACLE_DEBIAN=$system CORACLE_BIN=$build/coracle /usr/bin/python3 -B -m pytest -p no:cacheprovider \
  "$source/test/cluster/manual/test_manual_operations.py" -k a_cluster "$@"
