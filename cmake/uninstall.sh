#!/bin/sh
# Removes what `make install` has installed: uninstall.sh BUILD PREFIX, with the same DESTDIR.
#
# CMake's manifest has only the last installation, which may have been that of a test. So the files are listed by
# installing them once more, into a temporary folder. Data, the secret, and a configuration that was edited stay.
set -eu

build=$1
prefix=$2
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
DESTDIR=$stage cmake --install "$build" --prefix "$prefix" >/dev/null

find "$stage" -depth -mindepth 1 -printf '/%P\n' | while IFS= read -r path; do
  installed=${DESTDIR:-}$path
  if [ -d "$stage$path" ]; then
    # Folders such as bin/ are shared with other programs.
    case ${path#"$prefix"} in
    */coracle | */coracle/* | */CoracleRaft) if [ -d "$installed" ]; then rmdir --ignore-fail-on-non-empty "$installed"; fi ;;
    esac
  elif [ ! -e "$installed" ] && [ ! -L "$installed" ]; then
    continue
  elif [ "${path##*/}" = coracle.env ] && ! cmp -s "$stage$path" "$installed"; then
    echo "Kept, because it was edited: $installed"
  else
    rm -f "$installed"
    echo "Removed: $installed"
  fi
done
