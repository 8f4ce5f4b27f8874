"""Writes a hundred documents. Kill any node meanwhile: each document is stored once.

    curl -o coracle.py http://127.0.0.1:8001/client.py
    python3 client.py HOST:PORT...

Nodes with certificates are https://HOST:PORT. If the cluster needs a token, set CORACLE_TOKEN."""

import sys

from coracle import Coracle

ticks = Coracle(sys.argv[1:])["ticks"]
for number in range(100):
    ticks.add({"tick": number})
    print("written:", number, flush=True)
