"""The recipe's application, with a handler that runs in a thread and one that anyio cancels."""

import os

import anyio
from blog import app, db
from coracle import Coracle, increment

blocking = Coracle(os.environ["NODES"].split(","))


@app.post("/plain/{name}", status_code=204)
def like(name: str):
    blocking["posts"].patch(name, {"likes": increment(1)})


@app.post("/report", status_code=204)
async def report():
    with anyio.CancelScope() as scope:
        async with db.lock("report", seconds=3600):
            scope.cancel()
            await anyio.sleep_forever()
