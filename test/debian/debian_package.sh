#!/bin/sh
# Installs the Debian package on systems that have nothing else, as its users do:
#
#     CORACLE_OLD_BIN=PROGRAM debian_package.sh BUILD RELEASE
#
# A minimal system of that release of Debian is made in BUILD/debian, once. In a fresh copy of it in_debian.sh installs a
# package with the last release's program, upgrades it to today's, removes and purges it; then again with systemd. For a release
# other than this machine's the package is built on that system too, unless newcomer.sh has built it from the same source.
# Takes root, through sudo where one is not.
set -eu

if [ "$(id -u)" != 0 ]; then exec sudo --preserve-env=CORACLE_OLD_BIN "$0" "$@"; fi

here=$(cd "$(dirname "$0")" && pwd)
source=$(cd "$here/../.." && pwd)
build=$(cd "$1" && pwd)
release=$2
old_program=$(realpath "$CORACLE_OLD_BIN")
folder=$build/debian
# shellcheck source=test/debian/systems.sh
. "$source/test/debian/systems.sh"
# shellcheck disable=SC1091
own_release=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")

# package_of RELEASE: makes $folder/RELEASE.deb.
package_of() {
  if [ "$1" = "$own_release" ]; then
    (cd "$build" && cpack -G DEB -B "$folder/package") >"$folder/package.log" 2>&1 || {
      cat "$folder/package.log" >&2
      exit 1
    }
    mv "$folder"/package/coracle_*.deb "$folder/$1.deb"
    return
  fi
  if cp "$folder/$1-$(last_commit --dirty).deb" "$folder/$1.deb" 2>/dev/null; then return; fi
  workshop=$folder/$1-workshop
  if [ ! -e "$workshop.complete" ]; then
    copy_system "$1" "$workshop"
    run_in "$workshop" sh -c "apt-get -qq update && apt-get -qq install make" >"$workshop.log" 2>&1
    touch "$workshop.complete"
  fi
  cp /etc/resolv.conf "$workshop/etc/"
  mkdir -p "$workshop/source"
  (cd "$source" && git ls-files -z -co --exclude-standard | tar -c --null -T - --ignore-failed-read 2>/dev/null) |
    tar -x -C "$workshop/source"
  run_in "$workshop" make -C /source package YES=1 >>"$workshop.log" 2>&1 || {
    tail -n 30 "$workshop.log" >&2
    exit 1
  }
  take_package "$workshop" /source "$folder/$1.deb"
}

# old_package RELEASE: the same with the last release's program, as version 0.0.1.
old_package() {
  rm -rf "$folder/old"
  dpkg-deb -R "$folder/$1.deb" "$folder/old"
  cp "$old_program" "$folder/old/usr/bin/coracle"
  sed -i 's/^Version: .*/Version: 0.0.1/' "$folder/old/DEBIAN/control"
  (cd "$folder/old" && find usr -type f -exec md5sum {} + >DEBIAN/md5sums)
  dpkg-deb --root-owner-group -b "$folder/old" "$folder/$1-old.deb" >/dev/null
}

echo "== The package on Debian, $release"
package_of "$release"
# Debian's helpers cannot list or stop the instances of a unit, so the package's scripts call systemctl for that.
lintian --allow-root --fail-on error,warning --suppress-tags maintainer-script-calls-systemctl "$folder/$release.deb"
old_package "$release"
root=$folder/$release-test
copy_system "$release" "$root"
mkdir "$root/packages"
cp "$folder/$release.deb" "$root/packages/new.deb"
cp "$folder/$release-old.deb" "$root/packages/old.deb"
cp "$here/in_debian.sh" "$root/packages/"
if [ "$release" != "$own_release" ]; then # the old program was built here, and utf8proc has another soname there
  library=$(ldd "$old_program" | awk '/libutf8proc/ { print $3 }')
  cp -L "$library" "$root$library"
fi
sqlite3 "$root/packages/shop.db" "CREATE TABLE goods AS SELECT 1 AS id, 'rope' AS name"
run_in "$root" bash /packages/in_debian.sh install
run_alone_in "$root" bash /packages/in_debian.sh use
check_service "$root"
if [ "$release" != bookworm ]; then # its docker-compose is of version 1, which rejects a project's name in the file
  cp "$source/packaging/containers/compose.yaml" "$here/compose.sh" "$root/packages/"
  run_in "$root" sh /packages/compose.sh /packages/compose.yaml
fi
rm -rf "$root"
