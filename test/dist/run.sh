#!/bin/sh
# Tries the files of `make dist` outside the checkout:
#
#     run.sh BUILD [ARGUMENT...]    the arguments go to pytest
#
# For each of RELEASES (bookworm trixie) a minimal Debian is made in BUILD/debian. The package runs there under systemd
# first. Then the tests of this folder run, in a network of their own. RELEASES= leaves out the Debian systems, which
# take most of the time. Takes root, through sudo where one is not.
set -eu

releases=${RELEASES-bookworm trixie}
if [ "$(id -u)" != 0 ]; then exec sudo env RELEASES="$releases" YES="${YES:-}" SETUP="${SETUP:-}" "$0" "$@"; fi

source=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$1" && pwd)
shift
folder=$build/debian
# shellcheck source=test/debian/systems.sh
. "$source/test/debian/systems.sh"
sh "$source/cmake/setup.sh" images
architecture=$(dpkg --print-architecture)

roots=
for release in $releases; do
  echo "== The static package on Debian, $release"
  root=$folder/$release-dist
  copy_system "$release" "$root"
  mkdir "$root/packages"
  cp "$build"/dist/coracle_*_"$architecture".deb "$root/packages/new.deb"
  run_in "$root" apt-get -qq update
  check_service "$root"
  run_in "$root" sh -c 'apt-get -qq install /packages/new.deb >/dev/null'
  roots="$roots${roots:+:}$root"
done

status=0
CORACLE_DIST=$build/dist CORACLE_ROOTS=$roots CORACLE_BIN=$build/static-$architecture/coracle \
  unshare --net sh -c 'ip link set lo up && exec "$@"' sh /usr/bin/python3 -B -m pytest -q -rfEs "$source/test/dist" "$@" ||
  status=$?
rm -rf "$folder"/*-dist
exit $status
