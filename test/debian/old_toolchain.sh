#!/bin/sh
# Runs `make demo`, `make test` and the tests of Python's models with Ubuntu 22.04's versions of tools and libraries:
#
#     old_toolchain.sh FOLDER
#
# It needs Debian 12 and micromamba. GCC 11 is installed on the machine. All else goes into FOLDER, from conda-forge and
# Debian 11. CMake does not see the installed llhttp, and downloads its sources from a server on this machine.
set -eu

tools='cmake=3.22 ninja=1.10 pkg-config=0.29 curl=7.81 python=3.10 pytest=6.2 cryptography=3.4 pynacl=1.5 pyyaml=5.4'
libraries='libuv=1.43 libutf8proc=2.7'
# conda-forge has pydantic 1.8 only up to Python 3.9. With a recent typing_extensions, it refuses every Literal.
models='python=3.9 pydantic=1.8 typing_extensions=3.10 pytest=6.2 cryptography=3.4'

mkdir -p "$1"
folder=$(cd "$1" && pwd)
prefix=$folder/installed
cd "$(dirname "$0")/../.."

if ! grep -qx VERSION_CODENAME=bookworm /etc/os-release || ! command -v micromamba >/dev/null; then
  echo "The old toolchain needs Debian 12, which has GCC 11, and micromamba on the PATH." >&2
  exit 1
fi
sh cmake/setup.sh toolchain

# conda-forge has no jansson 2.13. Debian 11's lists stay apart from the machine's.
install_jansson() (
  mkdir -p "$prefix/apt/lists/partial"
  cd "$prefix/apt"
  mirror=$(apt-get indextargets --format "\$(REPO_URI)" "Label: Debian" "Created-By: Packages" | head -n 1)
  echo "deb ${mirror:?apt knows no mirror of Debian. Run: sudo apt-get update} bullseye main" >sources.list
  set -- -qq -o Dir::Etc::SourceList="$PWD/sources.list" -o Dir::Etc::SourceParts=- -o Dir::State::Lists="$PWD/lists" \
    -o Dir::State::Status=/dev/null -o Dir::Cache="$PWD" -o APT::Sandbox::User="$(id -un)"
  apt-get "$@" update --error-on=any
  apt-get "$@" download libjansson4 libjansson-dev
  for package in *.deb; do dpkg-deb -x "$package" .; done
  cp -a usr/include "$prefix/"
  cp -a usr/lib/*/. "$prefix/lib/"
  sed -i "s|^prefix=.*|prefix=$prefix|; s|^libdir=.*|libdir=$prefix/lib|" "$prefix/lib/pkgconfig/jansson.pc"
)

# The tools have a prefix of their own, since they bring libraries and programs that must not replace the machine's.
# shellcheck disable=SC2086 # one argument per word
if [ "$(cat "$prefix/wanted" 2>/dev/null)" != "$tools $libraries $models" ]; then
  rm -rf "$prefix" "$folder/tools" "$folder/models" "$folder/release"
  micromamba create --yes --quiet --override-channels -c conda-forge -p "$folder/tools" $tools
  micromamba create --yes --quiet --override-channels -c conda-forge -p "$folder/models" $models
  micromamba create --yes --quiet --override-channels -c conda-forge -p "$prefix" --no-deps $libraries
  install_jansson
  mkdir -p "$prefix/bin"
  for program in cmake ctest ninja curl python3; do ln -s "$folder/tools/bin/$program" "$prefix/bin/"; done
  ln -s "$folder/tools/bin/pkg-config.bin" "$prefix/bin/pkg-config" # without its wrapper
  echo "$tools $libraries $models" >"$prefix/wanted"
fi

# Debian 12's sources of llhttp, laid out as in a release.
release=$folder/served/llhttp-release
mkdir -p "$release/src" "$release/include"
cp -p /usr/share/llhttp/*.c "$release/src/"
cp -p /usr/share/include/llhttp/llhttp.h "$release/include/"
tar -C "$folder/served" -czf "$release.tar.gz" llhttp-release
: >"$folder/server.log"
python3 -u -m http.server --bind 127.0.0.1 --directory "$folder/served" 0 >>"$folder/server.log" 2>&1 &
server=$!
trap 'kill $server' EXIT
trap 'exit 130' INT TERM
until url=$(grep -o 'http://127.0.0.1:[0-9]*/' "$folder/server.log"); do
  kill -0 $server
  sleep 0.1
done

cat >"$folder/toolchain.cmake" <<END
set(CMAKE_IGNORE_PATH /usr/share/llhttp /usr/share/include/llhttp)
set(CORACLE_PYTHON "$prefix/bin/python3" CACHE FILEPATH "")
END
CORACLE_LLHTTP_SHA256=$(sha256sum <"$release.tar.gz" | cut -d ' ' -f 1)
PKG_CONFIG_PATH=$prefix/lib/pkgconfig:$(pkg-config --variable=pc_path pkg-config)
export CORACLE_LLHTTP_URL="${url}llhttp-release.tar.gz" CORACLE_LLHTTP_SHA256 no_proxy=127.0.0.1
export PATH="$prefix/bin:$PATH" PKG_CONFIG_PATH CC=gcc-11 CMAKE_TOOLCHAIN_FILE="$folder/toolchain.cmake"

# Every run configures and downloads again, and keeps the compiled objects.
rm -rf "$folder/release/build.ninja" "$folder"/release/llhttp-*
make --no-print-directory demo BUILD="$folder" SETUP=no ARGS=--once
if ! grep -q 'GET /llhttp-release.tar.gz' "$folder/server.log" ||
  [ "$(ldd "$folder/release/coracle" | grep -cF "$prefix/lib/")" != 3 ]; then
  echo "The program was not built with the downloaded llhttp and the old libuv, jansson and utf8proc." >&2
  exit 1
fi
make --no-print-directory test BUILD="$folder" SETUP=no

test_models() {
  CORACLE_PYDANTIC=1.8 CORACLE_BIN=$folder/release/coracle "$folder/models/bin/python3" -B -m pytest -q -p no:cacheprovider "$@"
}
# Each folder has its own conftest.py, and so needs its own run.
test_models test/clients/sdk/test_*model*.py
test_models test/cluster/data/test_strict_models.py
