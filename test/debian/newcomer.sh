#!/bin/sh
# Runs the README's commands as a newcomer does, and prints how long each takes:
#
#     newcomer.sh BUILD RELEASE [all]
#
# An ordinary user of a minimal Debian (bookworm or trixie) with git, make and sudo clones the last commit, and types
# `make demo` and `make test`. With `all`, the user then runs the medium tests and those of Python's models, builds and
# tests with plain CMake, installs the program, with sudo and without, and makes its package. The system is made in
# BUILD/debian. The package stays there for debian_package.sh.
# Takes root, through sudo where one is not.
set -eu

if [ "$(id -u)" != 0 ]; then exec sudo "$0" "$@"; fi

source=$(cd "$(dirname "$0")/../.." && pwd)
mkdir -p "$1"
folder=$(cd "$1" && pwd)/debian
release=$2
# shellcheck source=test/debian/systems.sh
. "$source/test/debian/systems.sh"

system=$folder/$release-newcomer
copy_system_for_users "$release" "$system" newcomer
clone=$(run_in "$system" sh -c 'echo ~newcomer')/coracle

status=0
times=
# types COMMAND: the user types it in the clone, and answers yes. A failure does not keep the next command from running.
types() {
  begun=$(date +%s)
  outcome=ok
  # If this script runs under nohup, the demo must not inherit that: it would keep running.
  run_in "$system" env --default-signal=HUP \
    su --login newcomer \
    --command "export YES=1 CORACLE_WERROR=ON CTEST_OUTPUT_ON_FAILURE=1; mkdir -p coracle && cd coracle && $1" \
    </dev/null || { outcome=FAILED && status=1; }
  times="$times
$outcome after $(($(date +%s) - begun)) s: $1"
}

types 'git -c advice.detachedHead=false -c init.defaultBranch=main clone --quiet /srv/coracle.bundle .'
types 'make demo'
types 'make test'
if [ "${3:-}" = all ]; then
  types 'make test-medium'
  types 'cmake -S . -B build/plain && cmake --build build/plain -j2'
  types 'ctest --test-dir build/plain -j6'
  pydantic=2
  if [ "$release" = bookworm ]; then pydantic=1; fi
  types "CORACLE_PYDANTIC=$pydantic ctest --test-dir build/release -C clients -R '^clients_py_sdk_.*model' -j4 \
--output-on-failure --no-tests=error"
  types 'sudo make install >/dev/null && coracle version && sudo make uninstall >/dev/null && ! test -e /usr/local/bin/coracle'
  types 'make install PREFIX=~/.local >/dev/null && ~/.local/bin/coracle version'
  types 'make package'
  take_package "$system" "$clone" "$folder/$release-$(last_commit HEAD).deb" || status=1
fi

echo "== A newcomer on Debian, $release:$times"
if [ $status = 0 ]; then rm -rf "$system"; fi
exit $status
