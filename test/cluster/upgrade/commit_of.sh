#!/bin/sh
# Prints the commit of a release in test/releases.txt. The exit status is 1 if the list lacks that version.
#
#     commit_of.sh VERSION|last
set -eu

found=
while read -r version _ commit; do
  case $version in '#'* | '') continue ;; esac
  if [ "$1" = "$version" ] || [ "$1" = last ]; then found=$commit; fi
done <"$(dirname "$0")/../../releases.txt"

if [ -z "$found" ]; then
  echo "test/releases.txt has no release $1." >&2
  exit 1
fi
echo "$found"
