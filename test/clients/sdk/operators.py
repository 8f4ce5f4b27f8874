"""Lets a case write a client's operators for its driver: op.gte(10).lt(20), with the names of the Python client."""

import re


class Chain(dict):
    """It is the JSON from which a driver makes the calls. Each call has its name in JavaScript, and its arguments."""

    def __getattr__(self, name):
        if name.startswith("_"):
            raise AttributeError(name)
        in_javascript = re.sub("_(.)", lambda found: found[1].upper(), name)
        return lambda *values: Chain({"$operators": [*self.get("$operators", ()), [in_javascript, *values]]})


op = Chain()


def trusted(saved):
    return {"$trustedFilter": saved}
