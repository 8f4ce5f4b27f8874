#!/bin/sh
# Builds the libraries of the static program with musl, from what sources.sh has fetched.
#
#     libraries.sh FOLDER ARCHITECTURE    reads FOLDER/sources, and fills FOLDER/amd64 or FOLDER/arm64
#
# The result is a root with usr/include, usr/lib, the compiler in bin/, and the licences. It is kept until the sources,
# the compiler or this recipe change. It does not depend on the folder's path, the time or the user.
set -eu

here=$(cd "$(dirname "$0")" && pwd)
folder=$(cd "$1" && pwd -P)
architecture=$2
case $architecture in
amd64) cpu=x86_64 ;;
arm64) cpu=aarch64 ;;
*)
  echo "Unknown architecture \"$architecture\". Choose amd64 or arm64." >&2
  exit 2
  ;;
esac
sources=$folder/sources
root=$folder/$architecture
work=$root/work
jobs=${JOBS:-2}

recipe=$({ "$cpu-linux-gnu-gcc" --version; cat "$0" "$here/musl-gcc" "$sources/versions.txt"; } | sha256sum)
if [ "$(cat "$root/recipe" 2>/dev/null)" = "$recipe" ]; then
  exit 0
fi

# OpenSSL records the time of its build and the compiler's command line, so neither may vary.
umask 022
unset CPPFLAGS LDFLAGS MAKEFLAGS
export LC_ALL=C SOURCE_DATE_EPOCH=1 PATH="$root/bin:$PATH"
export CC="$cpu-linux-musl-gcc" AR="$cpu-linux-gnu-ar" RANLIB="$cpu-linux-gnu-ranlib"
export CFLAGS="-O2 -fPIE -fstack-protector-strong -fstack-clash-protection"

unpack_binaries() {
  dpkg-deb -x "$sources"/musl-dev_*_"$architecture".deb "$work"
  dpkg-deb -x "$sources"/linux-libc-dev_*.deb "$work"
  dpkg-deb -x "$sources"/node-llhttp_*.deb "$work"
  mkdir -p "$root/bin" "$root/usr/share" "$root/licenses"
  cp "$here/musl-gcc" "$root/bin/$CC"
  cp -RL "$work/usr/lib/$cpu-linux-musl" "$root/usr/lib"
  cp -RL "$work/usr/include/$cpu-linux-musl" "$root/usr/include"
  cp -RL "$work/usr/include/linux" "$work/usr/include/asm-generic" "$work/usr/include/$cpu-linux-gnu/asm" "$root/usr/include"
  # The program's own build compiles llhttp, as it does on Debian 12.
  cp -RL "$work/usr/share/llhttp" "$work/usr/share/include" "$root/usr/share"
  cp "$work/usr/share/doc/musl-dev/copyright" "$root/licenses/musl"
  cp "$work/usr/share/doc/node-llhttp/copyright" "$root/licenses/llhttp"
  # Debian's files refer to this one for the text of OpenSSL's licence.
  cp /usr/share/common-licenses/Apache-2.0 "$sources/versions.txt" "$root/licenses"
}

with_cmake() {
  cmake -G Ninja -B built -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR="$cpu" -DCMAKE_AR="$(command -v "$AR")" \
    -DCMAKE_INSTALL_PREFIX=/usr -DCMAKE_INSTALL_LIBDIR=lib -DBUILD_SHARED_LIBS=OFF -DBUILD_TESTING=OFF "$@"
}

build_libuv1() {
  with_cmake -DLIBUV_BUILD_TESTS=OFF
  ninja -C built -j "$jobs" uv_a
  # Its own installation wants the shared library too.
  cp built/libuv_a.a "$root/usr/lib/libuv.a"
  cp -R include/. "$root/usr/include"
  install -D -m 644 built/libuv.pc "$root/usr/lib/pkgconfig/libuv.pc"
}

build_jansson() {
  with_cmake -DJANSSON_BUILD_DOCS=OFF -DJANSSON_EXAMPLES=OFF -DJANSSON_WITHOUT_TESTS=ON
  DESTDIR=$root ninja -C built -j "$jobs" install
}

build_utf8proc() {
  with_cmake
  DESTDIR=$root ninja -C built -j "$jobs" install
}

build_xxhash() {
  with_cmake -S cmake_unofficial -DXXHASH_BUILD_XXHSUM=OFF
  DESTDIR=$root ninja -C built -j "$jobs" install
}

# Snowball's compiler runs on this machine, and writes the stemmers in C.
build_snowball() {
  make -j "$jobs" snowball CC=gcc
  make -j "$jobs" libstemmer.a CFLAGS="$CFLAGS"
  cp libstemmer.a "$root/usr/lib"
  cp include/libstemmer.h "$root/usr/include"
}

build_libsodium() {
  autoreconf -i
  ./configure --host="$cpu-linux-musl" --prefix=/usr --disable-shared --disable-dependency-tracking
  make -j "$jobs" -C src install DESTDIR="$root"
  make install-pkgconfigDATA DESTDIR="$root"
}

# An import tells a virtual table's shadow tables from ordinary ones only if its module is here. Generated columns may
# call the mathematical functions. Tcl and some tools that run on this machine join the sources into one file.
build_sqlite3() {
  ./configure CC=gcc CFLAGS= --prefix=/usr --disable-tcl --disable-readline
  make sqlite3.c
  # shellcheck disable=SC2086 # one argument per word
  "$CC" $CFLAGS -c sqlite3.c -DSQLITE_OMIT_LOAD_EXTENSION -DSQLITE_ENABLE_COLUMN_METADATA -DSQLITE_ENABLE_MATH_FUNCTIONS \
    -DSQLITE_ENABLE_FTS3 -DSQLITE_ENABLE_FTS4 -DSQLITE_ENABLE_FTS5 -DSQLITE_ENABLE_RTREE
  "$AR" rcs "$root/usr/lib/libsqlite3.a" sqlite3.o
  cp sqlite3.h "$root/usr/include"
  install -D -m 644 sqlite3.pc "$root/usr/lib/pkgconfig/sqlite3.pc"
}

# Left out is what TLS 1.2 and 1.3 with the usual certificates do not need. The system's openssl.cnf is not read, since
# it is written for the system's own OpenSSL. The security level is Debian's.
build_openssl() {
  ./Configure "linux-$cpu" --prefix=/usr --libdir=lib --openssldir=/etc/ssl -DOPENSSL_TLS_SECURITY_LEVEL=2 \
    no-shared no-dso no-module no-engine no-tests no-legacy no-deprecated no-autoload-config no-async no-ui-console \
    no-sock no-dtls no-ssl3 no-comp no-psk no-srp no-srtp no-nextprotoneg no-cmp no-cms no-ct no-ocsp no-ts \
    no-aria no-bf no-blake2 no-camellia no-cast no-cmac no-des no-dsa no-ec2m no-gost no-idea no-md4 no-mdc2 no-ocb \
    no-rc2 no-rc4 no-rmd160 no-scrypt no-seed no-siphash no-siv no-sm2 no-sm3 no-sm4 no-whirlpool \
    no-apps no-docs no-quic no-http no-thread-pool no-ssl-trace no-argon2 no-slh-dsa no-integrity-only-ciphers
  make -j "$jobs" build_libs
  make install_dev DESTDIR="$root"
}

# Each library's output is shown only if it fails.
build() {
  echo "Building $1 for $architecture"
  log=$work/$1.log
  trap 'tail -n 30 "$log" >&2; echo "The build failed. Its whole output is in $log" >&2' EXIT
  (
    dpkg-source -x "$sources/$1"_*.dsc "$work/$1"
    cd "$work/$1"
    cp debian/copyright "$root/licenses/$1"
    "build_$1"
  ) >"$log" 2>&1
  trap - EXIT
}

rm -rf "$root"
mkdir -p "$work"
unpack_binaries
for description in "$sources"/*.dsc; do
  name=${description##*/}
  build "${name%%_*}"
done
rm -rf "$work"
echo "$recipe" >"$root/recipe"
