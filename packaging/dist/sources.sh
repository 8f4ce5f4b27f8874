#!/bin/sh
# Fetches from Debian what the static program contains beside our own code.
#
#     sources.sh FOLDER    fills FOLDER/sources, unless it is complete; remove it to get Debian's newer versions
#
# It asks the mirrors that this machine's apt uses, with apt's own check of signatures. It keeps its lists in a folder
# of its own, so it needs no root and changes nothing on the machine.
set -eu

# The libraries are those of Debian 12, on any machine: these versions are the tested ones, and only that release has
# llhttp as C. OpenSSL is Debian 13's, which upstream supports for longer. So is musl, whose resolver there also takes
# long answers, and SQLite, which must read the files of newer applications.
# Debian's build of musl is used as it is.
libraries='jansson/bookworm libsodium/bookworm libuv1/bookworm openssl/trixie snowball/bookworm sqlite3/trixie utf8proc/bookworm
  xxhash/bookworm'
binaries='node-llhttp/bookworm linux-libc-dev/trixie musl-dev:amd64/trixie musl-dev:arm64/trixie'

mkdir -p "$1/sources"
cd "$1/sources"
if [ "$(cat wanted 2>/dev/null)" = "$libraries $binaries" ]; then
  exit 0
fi
rm -rf ./*
mkdir -p apt/lists/partial apt/none

mirror_of() {
  apt-get indextargets --format "\$(REPO_URI)" "Origin: Debian" "Label: $1" "Created-By: Packages" | head -n 1
}
mirror=$(mirror_of Debian)
security=$(mirror_of Debian-Security)
if [ -z "$mirror" ]; then
  echo "apt knows no mirror of Debian. On Debian, run \`sudo apt-get update\` first." \
    "On other systems, build the container image: packaging/containers/Containerfile" >&2
  exit 1
fi
if [ -z "$security" ]; then
  echo "Warning: apt has no source of Debian's security updates, so the libraries may lack the newest fixes." >&2
fi

key=signed-by=/usr/share/keyrings/debian-archive-keyring.gpg
cat >apt/sources.list <<END
deb [$key arch=amd64] $mirror bookworm main
deb-src [$key] $mirror bookworm main
${security:+deb-src [$key] $security bookworm-security main}
deb [$key arch=amd64,arm64] $mirror trixie main
deb-src [$key] $mirror trixie main
${security:+deb-src [$key] $security trixie-security main}
END

# The machine's settings stay in force, such as a proxy. Its hooks are for its own lists.
cat >apt/config <<END
#clear APT::Update;
#clear APT::Architectures;
Dir::Etc::SourceList "$PWD/apt/sources.list";
Dir::Etc::SourceParts "$PWD/apt/none";
Dir::Etc::Preferences "/dev/null";
Dir::Etc::PreferencesParts "$PWD/apt/none";
Dir::State::Lists "$PWD/apt/lists";
Dir::State::Status "/dev/null";
Dir::Cache "$PWD/apt";
Dir::Cache::pkgcache "pkgcache.bin";
APT::Architecture "amd64";
APT::Architectures { "amd64"; "arm64"; };
APT::Default-Release "";
APT::Sandbox::User "$(id -un)";
Acquire::Languages "none";
Acquire::GzipIndexes "false";
END

# fetch_source NAME RELEASE takes the newest version that the mirrors really have. Their lists are sometimes ahead of
# their files.
fetch_source() {
  for version in $(apt-cache -c apt/config madison "$1" | awk "/ $2(-security)?\\/main Sources/ { print \$3 }" | sort -urV); do
    if apt-get -c apt/config -qq source --download-only --only-source "$1=$version" >/dev/null; then
      echo "$1 $version" >>apt/versions.txt
      return
    fi
    echo "Warning: $1 $version cannot be fetched. An older version is tried, which may lack security fixes." >&2
    rm -f "$1"_*
  done
  echo "The source of $1 cannot be fetched from $mirror." >&2
  exit 1
}

echo "Fetching the sources of the libraries from Debian"
apt-get -c apt/config -qq update --error-on=any
for library in $libraries; do
  fetch_source "${library%/*}" "${library#*/}"
done
# shellcheck disable=SC2086 # one argument per word
apt-get -c apt/config -qq download $binaries
for package in *.deb; do
  dpkg-deb --show --showformat="\${Package} \${Version}\n" "$package"
done | LC_ALL=C sort -u - apt/versions.txt >versions.txt
rm -rf apt
echo "$libraries $binaries" >wanted
