#!/usr/bin/env python3
"""What a token costs: reads and writes a second with one, against the same without.

    python3 -B test/bench/tokens.py BUILD/coracle [--rounds 11] [--seconds 3] [--connections 64] [--tokens 20]

Three nodes on this machine, whose cluster has so many tokens. wrk asks the leader over so many connections, by turns
without a token and with one for a few collections. Shown are the medians, and the median of the ratios of each round
with the lowest and the highest; then the same for the leader's processor time for each request, which other work on
the machine disturbs less."""

import re
import statistics
import subprocess

from measure import Failure, ask, parser_of, run_benchmark

from lines import import_lines

# wrk asks for 10,000 documents in turn.
REQUESTS = """
local n = 0
wrk.headers["Content-Type"] = "application/json"
wrk.headers["Authorization"] = %s
function request()
  n = n + 1
  local id = n %% 10000
  return wrk.format("%s", "/v1/collections/bench/" .. id, nil, %s)
end
"""
BODY = """'{"name":"abcdefgh","price":12.5,"n":' .. n .. ',"text":"%s"}'""" % ("x" * 80)
METHODS = {"writes": ("PUT", BODY), "reads": ("GET", "nil")}


def load(folder, node, what, token, options):
    """(requests a second, microseconds of the node's processor time for each)"""
    method, body = METHODS[what]
    before = node.processor_s()
    script = folder / "requests.lua"
    script.write_text(REQUESTS % (f'"Bearer {token}"' if token else "nil", method, body))
    command = ["wrk", "-t1", f"-c{options.connections}", f"-d{options.seconds}s", "-s", str(script)]
    shown = subprocess.run([*command, f"http://127.0.0.1:{node.port}"], capture_output=True, text=True, check=True)
    if "Non-2xx" in shown.stdout:
        raise Failure(shown.stdout)
    requests = int(re.search(r"(\d+) requests in", shown.stdout).group(1))
    rate = float(re.search(r"Requests/sec: *([\d.]+)", shown.stdout).group(1))
    return rate, 1e6 * (node.processor_s() - before) / requests


def measure(make_cluster, options):
    folder = make_cluster.folder
    leader, _ = make_cluster().start().wait_formed()
    import_lines(leader, "bench", b"".join(b'{"id":"%d"}\n' % n for n in range(10_000)))  # so that no read gets 404
    for i in range(options.tokens):
        rights = {"name": f"t{i}", "may": "write", "collections": ["items", f"carts-{i}-*", "bench"]}
        token = ask(leader, "POST", "/v1/tokens", rights)["token"]
    for what in METHODS:
        found = {"": [], token: []}
        load(folder, leader, what, "", options)  # the first of its kind finds colder caches
        for turn in range(options.rounds):
            for each in ("", token) if turn % 2 == 0 else (token, ""):
                found[each].append(load(folder, leader, what, each, options))
        for i, shown in enumerate((f"{what} a second", "microseconds for each")):
            without, with_it = [[figures[i] for figures in found[each]] for each in ("", token)]
            ratios = [b / a for a, b in zip(without, with_it)]
            print(
                f"{shown}: {statistics.median(without):.1f} without a token, "
                f"{statistics.median(with_it):.1f} with one: "
                f"{statistics.median(ratios):.3f} ({min(ratios):.3f} to {max(ratios):.3f})",
                flush=True,
            )


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, rounds=11, seconds=3, connections=64, tokens=20).parse_args())
