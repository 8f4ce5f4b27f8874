#!/bin/sh
# Installs the Debian packages that are missing:
#
#     setup.sh program    to build the program, and to try it out
#     setup.sh tests      that, and what `make test` needs
#     setup.sh all        that, and what `make test-all`, the benchmarks and the models need
#     setup.sh package    what `make package` needs beside
#     setup.sh static     to build the static program for this machine's processor
#     setup.sh dist       that, and what `make dist` needs for the other processor
#     setup.sh images     what the checks of `make dist` read container images with
#     setup.sh debian     what makes minimal systems, to try that package on
#     setup.sh guest      that, and the emulator of `make test-guest`
#     setup.sh lint       the linters
#     setup.sh fuzz       for `make fuzz`
#     setup.sh clients    for `make test-clients`; content with any Node.js that is new enough
#     setup.sh servers    the proxies and frameworks of `make test-surroundings`
#     setup.sh old        for building an older release; `make test-clients` builds the last one
#     setup.sh podman     for `make test-containers`
#     setup.sh toolchain  for `make test-old-toolchain`
#
# With --list behind that word it only prints the packages, a line for each need.
#
# Prints what is missing, asks first on a terminal (not with YES=1), and installs it with apt-get, through sudo where
# the user is not root. Says nothing and takes no time when nothing is missing. On a system without apt it looks
# for the tools and libraries themselves. If one is missing, it prints the commands for Fedora and Alpine, and exits 1.
# SETUP=no leaves it all out, for those who brought the packages themselves.
set -eu

# Ubuntu 22.04, 24.04 and their derivatives have no libllhttp-dev. CMake downloads llhttp there, over HTTPS.
llhttp='libllhttp-dev node-llhttp'
if grep -qsE '^UBUNTU_CODENAME="?(jammy|noble)' /etc/os-release; then llhttp=ca-certificates; fi

# One line per need: the package, or the names that it has in one release of Debian or another.
program='
gcc
libc6-dev
cmake
ninja-build
pkg-config pkgconf
libuv1-dev
libjansson-dev
'$llhttp'
libsodium-dev
libxxhash-dev
libutf8proc-dev
libstemmer-dev
libssl-dev
libsqlite3-dev
curl
'
tests='
make
git
libcmocka-dev
python3
python3-pytest
python3-nacl
python3-cryptography
python3-yaml
python3-pydantic
groff-base
jq
sqlite3
openssl
iproute2
nftables
btrfs-progs
e2fsprogs
strace
valgrind
libfaketime
'
all='
g++
gcovr
postgresql
spin
systemd
wrk
slowhttptest
'
package='
file
dpkg-dev
'
static='
gcc
libc6-dev
make
cmake
ninja-build
pkg-config pkgconf
autoconf
automake
libtool
tcl
dpkg-dev
debian-archive-keyring
python3
'
# On each of the two processors, the package gcc has that processor's compiler.
cross=gcc-aarch64-linux-gnu cross_libc=libc6-dev-arm64-cross
if [ "$(uname -m)" = aarch64 ]; then cross=gcc-x86-64-linux-gnu cross_libc=libc6-dev-amd64-cross; fi
dist=$static$cross'
qemu-user
git
'
images='
skopeo
umoci
'
debian=$package'
debootstrap
git
iproute2
lintian
'
# The guest's kernel is installed in the guest's own system: here its package would change how this machine boots.
guest=$debian'
qemu-system-x86
e2fsprogs
python3-pytest
'
lint='
git
clang-format
clang-tidy
shellcheck
flake8
mypy
'
fuzz='
clang
libclang-rt-dev
'
clients=$cross'
'$cross_libc'
qemu-user
openssl
nginx
chromium
chromium-headless-shell
libnss3-tools
caddy
prometheus
rclone
golang-go
zsh
fish
python3-requests
tzdata
python3-pip
python3-setuptools
python3-wheel
default-jdk-headless openjdk-17-jdk-headless openjdk-21-jdk-headless openjdk-25-jdk-headless
'
servers='
haproxy
varnish
python3-fastapi
python3-uvicorn
'
podman='
podman
podman-compose
crun
netavark
aardvark-dns
iptables
curl
python3-pytest
'
node='
nodejs
npm
'
old=$program'
libcurl4-openssl-dev libcurl4-gnutls-dev
'

what=${1:-}
case $what in
program) needs=$program ;;
tests) needs=$program$tests ;;
all) needs=$program$tests$all ;;
package) needs=$package ;;
static) needs=$static ;;
dist) needs=$dist ;;
images) needs=$images ;;
debian) needs=$debian ;;
guest) needs=$guest ;;
lint) needs=$lint ;;
fuzz) needs=$fuzz ;;
clients)
  needs=$clients
  if ! command -v npm >/dev/null || ! node -e 'process.exit(parseInt(process.versions.node) < 18 ? 1 : 0)' 2>/dev/null; then
    needs=$clients$node
  fi
  ;;
servers) needs=$servers ;;
podman) needs=$debian$podman ;;
old) needs=$old ;;
toolchain) needs=$program${tests}gcc-11 ;;
*)
  echo "usage: setup.sh program | tests | all | package | static | dist | images | debian | guest | lint | fuzz | clients | servers | podman | old | toolchain" >&2
  exit 2
  ;;
esac

if [ "${2:-}" = --list ]; then
  echo "$needs"
  exit 0
fi

if [ "${SETUP:-}" = no ]; then
  exit 0
fi

# Prints what the build or the quick tests lack, without asking a package manager. CMake checks the versions.
not_found() {
  compiler=${CC:-cc}
  tools="${compiler%% *} cmake pkg-config"
  libraries='libuv jansson libsodium libxxhash libutf8proc libssl sqlite3'
  if [ "$what" != program ]; then
    tools="$tools bash curl jq python3"
    libraries="$libraries cmocka"
    for module in pytest nacl cryptography yaml; do
      { /usr/bin/python3 -c "import $module" || python3 -c "import $module"; } 2>/dev/null || printf ' python3-%s' $module
    done
  fi
  command -v ninja >/dev/null || command -v samu >/dev/null || printf ' ninja'
  for tool in $tools; do command -v "$tool" >/dev/null || printf ' %s' "$tool"; done
  for library in $libraries; do pkg-config --exists "$library" 2>/dev/null || printf ' %s' "$library"; done
}

if ! command -v apt-get >/dev/null || ! command -v dpkg-query >/dev/null; then
  case $what in
  program | tests | all)
    missing=$(not_found)
    if [ -z "$missing" ]; then exit 0; fi
    cat >&2 <<END
This system has no apt, so make cannot install what is missing:$missing
To build the program on Fedora:
  sudo dnf install gcc make cmake ninja-build pkgconf-pkg-config libuv-devel jansson-devel llhttp-devel \\
    libsodium-devel xxhash-devel utf8proc-devel libstemmer-devel openssl-devel sqlite-devel curl
  sudo dnf install libcmocka-devel python3-pytest python3-pynacl python3-cryptography python3-pyyaml jq sqlite  # for tests
On Alpine, as root:
  apk add build-base linux-headers cmake samurai pkgconf libuv-dev jansson-dev llhttp-dev \\
    libsodium-dev xxhash-dev utf8proc-dev libstemmer-dev openssl-dev sqlite-dev curl
  apk add cmocka-dev py3-pytest py3-pynacl py3-cryptography py3-yaml jq sqlite bash  # for tests
Install them, and run make again. SETUP=no skips this check.
END
    ;;
  *)
    echo "This system has no apt. This target needs these packages of Debian:" >&2
    echo "$needs" | sed -n 's/^\([^ ][^ ]*\).*/  \1/p' >&2
    echo "packaging/containers/Containerfile builds the static program anywhere." >&2
    ;;
  esac
  exit 1
fi

# dpkg-query fails when it does not know some of the packages, and that is no error here.
# shellcheck disable=SC2086 # one argument per word
installed=$(dpkg-query -W -f '${db:Status-Status} ${Package}\n' $needs 2>/dev/null | sed -n 's/^installed //p') || :

# Debian 12 has llhttp only as C sources, in node-llhttp. In later releases that package has none.
if [ ! -e /usr/share/llhttp/llhttp.c ]; then
  installed=$(echo "$installed" | grep -vxF node-llhttp) || :
fi

# Each need of which no alternative is installed.
missing=$(echo "$needs" | while read -r alternatives; do
  found=no
  for package in $alternatives; do
    if echo "$installed" | grep -qxF "$package"; then found=yes; fi
  done
  if [ -n "$alternatives" ] && [ $found = no ]; then echo "$alternatives"; fi
done)

if [ -z "$missing" ]; then
  exit 0
fi

# The first name of each missing need that the lists here have; without lists the first one.
choose() {
  echo "$missing" | while read -r first others; do
    choice=$first
    for package in ${others:+$first $others}; do
      if apt-cache show --no-all-versions "$package" >/dev/null 2>&1; then
        choice=$package
        break
      fi
    done
    echo "$choice"
  done | paste -s -d ' ' -
}

echo "Missing packages: $(choose)"

sudo=
if [ "$(id -u)" != 0 ]; then
  sudo=sudo
  if ! command -v sudo >/dev/null; then
    echo "There is no sudo. As root, run: YES=1 sh $0 $what" >&2
    exit 1
  fi
fi

if [ -t 0 ] && [ "${YES:-}" != 1 ]; then
  printf 'Install them with apt-get%s? [Y/n] ' "${sudo:+ through sudo}"
  read -r answer || answer=n
  case $answer in
  '' | [Yy] | [Yy][Ee][Ss]) ;;
  *)
    echo "Nothing was installed." >&2
    exit 1
    ;;
  esac
fi

# A third party's list that cannot be fetched need not stop us: if it matters, the installation says so.
$sudo apt-get -qq update || echo "apt-get update failed; trying with the lists that are here" >&2

quiet=-qq
if [ -t 1 ]; then quiet=-q=0; fi # apt-get shows how far it is

# shellcheck disable=SC2046,SC2086 # one argument per word
$sudo env DEBIAN_FRONTEND=noninteractive apt-get $quiet -y install --no-install-recommends $(choose)
