"""For test_serial_faults.py: stores the documents of each input line in the way that it names, and prints their ids."""

import json
import sys

from coracle import Coracle

db = Coracle(sys.argv[1:])
WAYS = {
    "add": lambda documents: [db["items"].add(document)["id"] for document in documents],
    "import": db["items"].add_all,
    "insert": lambda documents: db.transaction(lambda tx: [tx.insert("items", each)["id"] for each in documents]),
}
for line in sys.stdin:
    way, batch = json.loads(line)
    print(json.dumps(WAYS[way](batch)), flush=True)
