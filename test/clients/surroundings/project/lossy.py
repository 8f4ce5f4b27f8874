import os

from coracle import Coracle, gt, increment

db = Coracle([os.environ["NODES"]])
for _ in range(30):
    db["posts"].patch("first", {"likes": increment(1)})
assert db["prices"].patch_all({"cents": gt(0)}, {"cents": increment(10)}) == 1
