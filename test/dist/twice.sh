#!/bin/sh
# Shows that two runs of `make dist` give equal files, and prints how long each takes:
#
#     twice.sh BUILD RELEASE
#
# On a minimal Debian (bookworm or trixie), two ordinary users with sudo clone the last commit. They differ in their
# paths, umasks and time zones. Each builds everything, which takes long. ARCHITECTURES=amd64 builds less, and
# LIBRARIES=FOLDER gives each a copy of built libraries. Takes root, through sudo where one is not.
set -eu

if [ "$(id -u)" != 0 ]; then
  exec sudo env ARCHITECTURES="${ARCHITECTURES:-}" LIBRARIES="${LIBRARIES:-}" "$0" "$@"
fi

source=$(cd "$(dirname "$0")/../.." && pwd)
mkdir -p "$1"
folder=$(cd "$1" && pwd)/debian
# shellcheck source=test/debian/systems.sh
. "$source/test/debian/systems.sh"

system=$folder/$2-twice
copy_system_for_users "$2" "$system" first second

# build_as USER FOLDER SETTINGS
build_as() {
  run_in "$system" su --login "$1" --command "$3; git clone --quiet -c advice.detachedHead=false /srv/coracle.bundle $2"
  if [ -n "${LIBRARIES:-}" ]; then
    cp -R "$LIBRARIES" "$system/home/$1/$2/libraries"
    run_in "$system" chown -R "$1" "/home/$1"
  fi
  begun=$(date +%s)
  run_in "$system" su --login "$1" --command "$3; cd $2 && make dist YES=1 CHECK=no \
    ${LIBRARIES:+LIBRARIES=libraries} ${ARCHITECTURES:+"ARCHITECTURES='$ARCHITECTURES'"}" </dev/null
  echo "== make dist took $(($(date +%s) - begun)) s"
}

build_as first coracle 'umask 022'
build_as second some/other/place 'umask 077; export TZ=NZST-12 LC_ALL=C'
diff -r "$system/home/first/coracle/build/dist" "$system/home/second/some/other/place/build/dist"
echo "== The files of both builds are equal"
rm -rf "$system"
