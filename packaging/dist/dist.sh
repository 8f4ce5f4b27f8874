#!/bin/sh
# What `make dist` builds:
#
#     dist.sh BUILD LIBRARIES ARCHITECTURE...    fills BUILD/dist; the libraries are kept in the folder LIBRARIES
set -eu

here=$(cd "$(dirname "$0")" && pwd)
build=$1
libraries=$2
shift 2

# Every date in the files is that of the commit. `git archive` gives its files that date too.
if [ -z "${SOURCE_DATE_EPOCH:-}" ]; then
  if [ -e "$here/../../.git" ]; then
    SOURCE_DATE_EPOCH=$(git -C "$here" log -1 --no-show-signature --format=%ct)
  else
    SOURCE_DATE_EPOCH=$(stat -c %Y "$here/../../CMakeLists.txt")
  fi
fi
export SOURCE_DATE_EPOCH LC_ALL=C.UTF-8 TZ=UTC

"$here/sources.sh" "$libraries"
for architecture; do
  "$here/libraries.sh" "$libraries" "$architecture"
  "$here/program.sh" "$libraries" "$architecture" "$build/static-$architecture"
done
rm -rf "$build/dist"
for architecture; do
  python3 -B "$here/pack.py" "$build/static-$architecture" "$architecture" "$build/dist"
done
