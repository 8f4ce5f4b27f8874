#!/bin/sh
# Builds the static program and its manual pages.
#
#     program.sh FOLDER ARCHITECTURE BUILD    makes BUILD/coracle; FOLDER is that of libraries.sh
#
# The program does not depend on the paths of these folders or of the source.
set -eu

source=$(cd "$(dirname "$0")/../.." && pwd -P)
root=$(cd "$1/$2" && pwd -P)
mkdir -p "$3"
build=$(cd "$3" && pwd -P)

# CMake remembers its compiler and what it has found, so other libraries need a new build.
libraries="$root $(cat "$root/recipe")"
if [ "$(cat "$build/libraries" 2>/dev/null)" != "$libraries" ]; then
  rm -rf "$build/CMakeCache.txt" "$build/CMakeFiles" "$build/src"
fi

# The flags of the caller's environment are for the machine's own compiler and libraries. Without
# -ffp-contract=off, arm64 would round some products otherwise than x86-64.
unset CFLAGS CPPFLAGS LDFLAGS
cmake -G Ninja -S "$source" -B "$build" --log-level=WARNING --toolchain "$source/packaging/dist/toolchain.cmake" \
  -DCORACLE_STATIC="$root" -DBUILD_TESTING=OFF -DCMAKE_BUILD_TYPE=Release \
  -DCMAKE_C_FLAGS_RELEASE="-O2 -ffp-contract=off '-ffile-prefix-map=$source=.' '-ffile-prefix-map=$build=build'"
echo "$libraries" >"$build/libraries"
cmake --build "$build" --parallel "${JOBS:-2}" --target coracle coracle_manual
