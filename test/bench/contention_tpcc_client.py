"""The style "plain" of contention_tpcc_coracle.mjs, in Python with asyncio. It is a client process, like
contention_tpcc_client.mjs."""

import asyncio
import json
import sys
import time
from collections.abc import Iterator
from typing import Any

SETTINGS = json.load(sys.stdin)
INPUTS_DESCRIPTOR = 3
sys.path.append(f"{SETTINGS['sdk']}/python")

from coracle import AsyncCoracle, AsyncTransaction, CoracleError, gte, increment, is_in, lt  # noqa: E402

Row = dict[str, Any]


class UnknownItem(Exception):
    pass


class CountingCoracle(AsyncCoracle):
    runs = requests = 0

    def _request(self, *values: Any, **options: Any) -> Any:
        self.requests += 1
        return super()._request(*values, **options)


def id_of(*key: int) -> str:
    return "-".join(map(str, key))


def amount_of(lines: list[Row]) -> int:
    return sum(line["amount"] for line in lines)


async def find_customer(tx: AsyncTransaction, who: Row) -> Any:
    if "c" in who:
        return await tx.get("customer", id_of(who["w"], who["d"], who["c"]))
    found = await tx.list("customer", who, sort="first")
    return found[(len(found) - 1) // 2]


async def new_order(tx: AsyncTransaction, w: int, d: int, c: int, at: int, lines: list[Row]) -> int:
    stock_ids = [id_of(line["supplier"], line["i"]) for line in lines]
    warehouse, district, customer, items, stocks = await asyncio.gather(
        tx.get("warehouse", w), tx.get("district", id_of(w, d)), tx.get("customer", id_of(w, d, c)),
        tx.get_many("item", [line["i"] for line in lines]), tx.get_many("stock", stock_ids),
    )
    if None in items:
        raise UnknownItem
    o, total, stock_of = district["next"], 0, dict(zip(stock_ids, stocks))
    key = {"w": w, "d": d, "o": o}
    for line, item, stock_id in zip(lines, items, stock_ids):
        stock, quantity = stock_of[stock_id], line["quantity"]
        stock["quantity"] += (0 if stock["quantity"] - quantity >= 10 else 91) - quantity
        stock["ytd"] += quantity
        stock["orders"] += 1
        stock["remote"] += line["supplier"] != w
        bill = {"amount": quantity * item["price"], "delivered": None, "info": stock["info"][24 * (d - 1):24 * d]}
        tx.add("order_line", {"id": id_of(w, d, o, line["n"]), **key, **line, **bill})
        total += bill["amount"]
    tx.patch("district", district["id"], {"next": o + 1})
    for stock_id, stock in stock_of.items():
        tx.patch("stock", stock_id, {field: stock[field] for field in ("quantity", "ytd", "orders", "remote")})
    tx.add("orders", {"id": id_of(w, d, o), **key, "c": c, "at": at, "carrier": None, "lines": len(lines)})
    tx.add("new_order", {"id": id_of(w, d, o), **key})
    return total * (10_000 - customer["discount"]) * (10_000 + warehouse["tax"] + district["tax"])


async def payment(tx: AsyncTransaction, w: int, d: int, at: int, amount: int, who: Row) -> int:
    warehouse, district, customer = await asyncio.gather(
        tx.get("warehouse", w), tx.get("district", id_of(w, d)), find_customer(tx, who)
    )
    note = {"data": f"{w} {d} {amount} {customer['data']}"[:500]} if customer["credit"] == "BC" else {}
    paid = {"ytd": increment(amount)}
    tx.patch("warehouse", w, paid)
    tx.patch("district", district["id"], paid)
    tx.patch("customer", customer["id"], {**paid, "balance": increment(-amount), "payments": increment(1), **note})
    payer, names = {"cw": who["w"], "cd": who["d"], "c": customer["c"]}, f"{warehouse['name']}    {district['name']}"
    tx.add("history", {"h": at, "w": w, "d": d, **payer, "amount": amount, "data": names})
    return customer["balance"] - amount


async def order_status(tx: AsyncTransaction, who: Row) -> int:
    customer, district = await find_customer(tx, who), {"w": who["w"], "d": who["d"]}
    order = await tx.first("orders", {**district, "c": customer["c"]}, sort="-o")
    return amount_of(await tx.list("order_line", {**district, "o": order["o"]}))


async def delivery(tx: AsyncTransaction, w: int, at: int, carrier: int) -> list[int]:
    found = await asyncio.gather(*(tx.first("new_order", {"w": w, "d": d}, sort="o") for d in range(1, 11)))
    oldest = [each for each in found if each]
    orders, *all_lines = await asyncio.gather(
        tx.get_many("orders", [each["id"] for each in oldest]),
        *(tx.list("order_line", {"w": w, "d": each["d"], "o": each["o"]}, fields=["id", "amount"]) for each in oldest),
    )
    for order, lines in zip(orders, all_lines):
        tx.delete("new_order", order["id"])
        tx.patch("orders", order["id"], {"carrier": carrier})
        for line in lines:
            tx.patch("order_line", line["id"], {"delivered": at})
        bill = {"balance": increment(amount_of(lines)), "deliveries": increment(1)}
        tx.patch("customer", id_of(w, order["d"], order["c"]), bill)
    return [each["o"] for each in oldest]


async def stock_level(db: CountingCoracle, w: int, d: int, threshold: int) -> int:
    db.runs += 1
    end = (await db["district"].get(id_of(w, d)))["next"]
    sold = await db["order_line"].groups({"w": w, "d": d, "o": gte(end - 20).lt(end)}, by="i")
    ids = [id_of(w, each["group"]["i"]) for each in sold]
    return await db["stock"].count({"id": is_in(ids), "quantity": lt(threshold)})


TRANSACTIONS: Row = {"newOrder": new_order, "payment": payment, "orderStatus": order_status, "delivery": delivery}


async def perform(db: CountingCoracle, kind: str, **arguments: Any) -> object:
    def run(tx: AsyncTransaction) -> Any:
        db.runs += 1
        return TRANSACTIONS[kind](tx, **arguments)

    if kind == "stockLevel":
        return await stock_level(db, **arguments)
    return await db.transaction(run)


async def run_terminal(db: CountingCoracle, inputs: Iterator[Row], outcome: Row) -> None:
    for each in inputs:
        try:
            outcome["results"].append([each["kind"], await perform(db, **each)])
        except UnknownItem:
            pass
        except CoracleError as error:
            outcome["errors"].append(f"{each['kind']}: {error}")


async def main() -> None:
    async with CountingCoracle(SETTINGS["urls"]) as db:
        for line in open(INPUTS_DESCRIPTOR):
            outcome: Row = {"results": [], "errors": []}
            inputs, began = iter(json.loads(line)), time.process_time()
            db.runs = db.requests = 0
            await asyncio.gather(*(run_terminal(db, inputs, outcome) for _ in range(SETTINGS["terminals"])))
            counts = {"runs": db.runs, "requests": db.requests, "clientMs": 1000 * (time.process_time() - began)}
            print(json.dumps({**outcome, "counts": counts}), flush=True)


asyncio.run(main())
