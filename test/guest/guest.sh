#!/bin/sh
# Makes the disk of an emulated Debian host with our package, and runs test_guest.py on it:
#
#     guest.sh BUILD [OPTIONS OF PYTEST]
#
# BUILD is the folder of a finished build. The guest has this machine's release of Debian, which is installed in
# BUILD/debian, once. Its disk and its console's log stay in BUILD/guest after a failure.
# Takes root, through sudo where one is not.
set -eu

if [ "$(uname -m)" != x86_64 ]; then
  echo "The guest runs this machine's package on an x86-64 kernel, so this test needs an x86-64 machine." >&2
  exit 1
fi
if [ "$(id -u)" != 0 ]; then exec sudo --preserve-env=CORACLE_TORTURE_SEED,CORACLE_GUEST_CUTS "$0" "$@"; fi

here=$(cd "$(dirname "$0")" && pwd)
source=$(cd "$here/../.." && pwd)
build=$(cd "$1" && pwd)
shift
folder=$build/debian
sh "$source/cmake/setup.sh" guest
# shellcheck source=test/debian/systems.sh
. "$source/test/debian/systems.sh"
# shellcheck disable=SC1091
release=$(. /etc/os-release && echo "$VERSION_CODENAME")
system=$folder/$release-guest
guest=$build/guest

rm -rf "$guest"
mkdir "$guest"
(cd "$build" && cpack -G DEB -B "$guest/package" >/dev/null)
depends=$(dpkg-deb --field "$guest"/package/coracle_*.deb Depends)

# The kept system is made again when the package needs other libraries, or when its script has changed.
recipe="$depends $(cksum <"$here/system.sh")"
if [ "$(cat "$system.complete" 2>/dev/null)" != "$recipe" ]; then
  echo "Installing the guest's system; its log is $system.log"
  rm -f "$system.complete"
  copy_system "$release" "$system"
  cp "$here/system.sh" "$system/root/"
  run_in "$system" sh /root/system.sh "$depends" >"$system.log" 2>&1 || {
    tail "$system.log" >&2
    exit 1
  }
  echo "$recipe" >"$system.complete"
fi

# The package is installed here, since that would take twenty seconds under emulation. It enables its own service.
cp -a "$system" "$guest/root"
cp "$guest"/package/coracle_*.deb "$guest/root/root/coracle.deb"
cp "$here/freeze.sh" "$guest/root/root/"
run_in "$guest/root" dpkg --install /root/coracle.deb >"$guest/install.log" 2>&1 || {
  cat "$guest/install.log" >&2
  exit 1
}

mv "$guest"/root/boot/vmlinuz-* "$guest/kernel"
mke2fs -q -t ext4 -E lazy_itable_init=0 -d "$guest/root" "$guest/disk" 4G >/dev/null
rm -rf "$guest/root" "$guest/package"

# The test's network has only the guest in it. Its processes have a namespace too, so no emulator outlives the test.
# shellcheck disable=SC2016 # for the inner shell
CORACLE_GUEST=$guest unshare --net --pid --kill-child sh -ec '
  ip tuntap add guest mode tap
  ip address add 192.0.2.254/24 dev guest
  ip link set guest up
  /usr/bin/python3 -B -m pytest -x -v -s "$@"' sh "$here/test_guest.py" "$@"
rm -rf "$guest"
