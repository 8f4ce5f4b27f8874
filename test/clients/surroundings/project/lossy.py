import os

import pytest
from coracle import Coracle, Unavailable, increment

db = Coracle([os.environ["NODES"]])
for _ in range(30):
    db["posts"].patch("first", {"likes": increment(1)})
with pytest.raises(Unavailable) as raised:
    db["prices"].patch_all({"cents": {"gt": 0}}, {"cents": increment(10)})
assert raised.value.code == "outcome_unknown"
