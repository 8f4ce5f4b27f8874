#!/bin/sh
# Run by debian_package.sh as root of a minimal Debian: Compose itself reads our file, compose.sh FILE. Each of the three
# nodes must get a named volume of its own for its data.
set -eu

apt-get -qq install --no-install-recommends docker-compose jq >/dev/null
docker-compose --file "$1" config --format json >"$1.json"
jq --exit-status '
  (.volumes // {} | map_values(select(.external | not)) | keys) as $named
  | [.services[].volumes[] | select(.type == "volume" and .target == "/var/lib/coracle") | .source] | sort
  | length == 3 and . == $named' "$1.json" >/dev/null || {
  cat "$1.json"
  echo "compose.sh: the nodes do not have three named volumes" >&2
  exit 1
}
echo "Compose finds the volumes $(jq --raw-output '.volumes | keys | join(", ")' "$1.json")"
