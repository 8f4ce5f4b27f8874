"""A likely guess at a path, a method or a parameter gets advice that works.

Each test sends a guess, takes the advised request out of the error, sends that, and checks that it
does what the guess meant. The expected documents are computed here, without Coracle's filters.
"""

import json
import os
import random
import re
import subprocess
from urllib.parse import quote

import pytest
from client import wait_until

POSTS = "/v1/collections/posts"
DOCUMENTS = [
    {"id": f"p{n:02}", "price": n * 7 % 30, "name": ["Oar", "oarlock", "Big oar", "a&b #1"][n % 4], "page": n % 3,
     "at": f"2026-03-01T10:{n:02}:00Z", "note": "x" if n % 2 else None}
    for n in range(30)
]
SCHEMA = json.dumps({"properties": {"name": {"type": "string"}}})


def where(test):
    return [document for document in DOCUMENTS if test(document)]


def by_price(descends=False):
    return sorted(DOCUMENTS, key=lambda document: document["price"], reverse=descends)


DEAR = where(lambda d: d["price"] > 20)
FROM_20 = where(lambda d: d["price"] >= 20)
CHEAP = where(lambda d: d["price"] < 20)
NOT_20 = where(lambda d: d["price"] != 20)
OARS = where(lambda d: "oar" in d["name"].lower())


@pytest.fixture(scope="module")
def node(shared_trio):
    leader = shared_trio.wait_leader()
    fill(leader, POSTS)
    return leader


def fill(node, path):
    lines = "".join(json.dumps(document) + "\n" for document in DOCUMENTS)
    assert node.request("POST", path, lines, {"Content-Type": "application/x-ndjson"}).status == 200


def advised(text):
    """Returns the method and the target of the request that the text advises."""
    found = re.search(r"Send ([A-Z]+) (/\S*) instead\.", text)
    assert found, text
    return found.groups()


def detail(answer, status):
    assert answer.status == status, answer
    return answer.json()["detail"]


def obey(node, text, body=None):
    answer = node.request(*advised(text), body)
    assert answer.status < 300, (text, answer)
    return answer


# ---- Queries ----

REFUSED_QUERIES = {
    "price>20": DEAR,
    "price%20>%2020": DEAR,
    "price>=20": FROM_20,
    "price:>=20": FROM_20,
    "price:>20": DEAR,
    "name=Oar&limit=2": DOCUMENTS[::4][:2],
    "price<20": CHEAP,
    "price<=19": CHEAP,
    "price!=20": NOT_20,
    "price<>20": NOT_20,
    "price==20": where(lambda d: d["price"] == 20),
    "name!='Oar'": where(lambda d: d["name"] != "Oar"),
    "at>2026-03-01T10:27:00Z": DOCUMENTS[28:],
    "at>=2026-03-01T10:27:00Z": DOCUMENTS[27:],
    "price>5&price<9": where(lambda d: 5 < d["price"] < 9),
    "price[gt]=20": DEAR,
    "price[$gte]=20": FROM_20,
    "filter[price][_lt]=20": CHEAP,
    "filters[price][$ne]=20": NOT_20,
    "filter[name]=a%26b+%231": DOCUMENTS[3::4],
    "price__gt=20": DEAR,
    "price__in=1,2": where(lambda d: d["price"] in (1, 2)),
    "name__icontains=OAR": OARS,
    "name__startswith=oar": DOCUMENTS[1::4],
    "note__isnull=True": DOCUMENTS[::2],
    "price_gte=20": FROM_20,
    "price_gt=20": DEAR,
    "name_like=oar": OARS,
    "price=gt.20": DEAR,
    "price=gte.5&price=lt.9": where(lambda d: 5 <= d["price"] < 9),
    "price=neq.20": NOT_20,
    "price=not.in.(20,77)": NOT_20,
    "name=ilike.*oar*": OARS,
    "name=like.Oar*": DOCUMENTS[::4],
    "note=is.null": DOCUMENTS[::2],
    "note=not.is.null": DOCUMENTS[1::2],
    "filter=price>20": DEAR,
    "page=1&perPage=2&filter=" + quote("(price >= 20 && name='Oar')"): [d for d in FROM_20 if d["name"] == "Oar"][:2],
    "page=1&filter=" + quote('{"price":{"gt":20}}'): DEAR,
    "page=1&perPage=20": DOCUMENTS[:20],
    "page=2&per_page=7": DOCUMENTS[7:14],
    "page=2&limit=7": DOCUMENTS[7:14],
    "page=0&size=7": DOCUMENTS[:7],
    "page=1": DOCUMENTS,
    "_page=2&_per_page=7&_sort=-price": by_price(True)[7:14],
    "_page=1&_per_page=7&name=Oar&price_gte=20": [d for d in FROM_20 if d["name"] == "Oar"],
    "page[number]=3&page[size]=4": DOCUMENTS[8:12],
    "pagination[page]=3&pagination[pageSize]=4": DOCUMENTS[8:12],
    "skip=4&take=2": DOCUMENTS[4:6],
    "from=4&size=2": DOCUMENTS[4:6],
    "$top=2&$skip=1&$orderby=price%20desc": by_price(True)[1:3],
    "page=2&perPage=5&sort=-price&skipTotal=1": by_price(True)[5:10],
    "order=price.desc&limit=3&select=id": [{"id": d["id"]} for d in by_price(True)[:3]],
    "select=*&order=page.asc,price.desc": sorted(DOCUMENTS, key=lambda d: (d["page"], -d["price"])),
    "ordering=-price": by_price(True),
    "sort=price&order=desc": by_price(True),
    "sortBy=price&sortOrder=ASC": by_price(),
    "name:eq=a%26b+%231&perPage=2": DOCUMENTS[3::4][:2],
}


@pytest.mark.parametrize("query", REFUSED_QUERIES)
def test_a_refused_query_is_translated(node, query):
    answer = node.get(f"{POSTS}?{query}")
    assert answer.code == "invalid_parameter"
    assert obey(node, detail(answer, 400)).json() == REFUSED_QUERIES[query]


# Each is valid as it is written: its result, and what it means.
MISREAD_QUERIES = {
    "_page=1&perPage=20": DOCUMENTS[:20],
    "_limit=50&price>20": DEAR,
    "_limit=50&price_gt=20": DEAR,
    "_limit=50&price__gte=20": FROM_20,
    "_start=1&_end=3&price[gt]=20": DEAR[1:3],
    "_limit=50&price=gt.20": DEAR,
    "_limit=5&page=2": DOCUMENTS[5:10],
    "id=eq.p03": DOCUMENTS[3:4],
    "id=in.(p03,p04)": DOCUMENTS[3:5],
    "_sort=-price": by_price(True),
    "sort=price.desc": by_price(True),
    "sort=price,desc": by_price(True),
}


@pytest.mark.parametrize("query", MISREAD_QUERIES)
def test_a_query_that_could_be_misread_is_refused(node, query):
    assert obey(node, detail(node.get(f"{POSTS}?{query}"), 400)).json() == MISREAD_QUERIES[query]


@pytest.mark.parametrize("query", [
    "page:eq=1", "id=p01&id=p02", "id=a.b", "sort=-price,name", "sort=desc", "sort=/price.desc",
    "sort=-/item/desc", "sort=-/price.desc", "_limit=5&page:eq=2", "id:eq=eq.p03",
    "_page=1&_limit=5&_sort=price&_order=desc&price_gte=3&name_like=o&name=Oar&size=42&logged_in=true&order=5",
])
def test_a_good_query_is_answered(node, query):
    answer = node.get(f"{POSTS}?{query}")
    assert answer.status == 200


@pytest.mark.parametrize("query", [
    "price=>20", "5<price<20", "price>", "price[between]=1,2", "price[in]=1&price[in]=2", "name=like.*a*b",
    "name=eq.a&name=eq.b", "filter[limit]=5", "perPage=5000", "page=2&offset=3", "order=desc", "select=id,user(*)",
    "page=99999999999999999999&perPage=9", "page=1&format=csv",
    "price:gt>20", "name_like=oar%25", "min_price=20", "priceMax=20", "name=Oar,oarlock", "name=Oar&ofset=2",
    "ofset=2",
    "filter=price>page", "filter=" + quote("price>20||price<5"), "filter=" + quote("name='a' || name='b'"),
    "filter=" + quote("name~'oar'"), "filter=" + quote("price>1 and price<5"), "filter=", "page=1&filter=oar",
])
def test_an_unclear_query_is_not_translated(node, query):
    text = detail(node.get(f"{POSTS}?{query}"), 400)
    assert "instead" not in text and "_page" not in text


@pytest.mark.parametrize("name", ["page", "sport", "order", "country", "a&b #c"])
def test_a_field_may_have_any_name(node, name):
    path = "/v1/collections/named"
    document = node.request("POST", path, json.dumps({name: 7})).json()
    text = detail(node.get(f"{path}?{quote(name)}=7"), 400)
    query = re.search(r"a field of that name, write (\S+)=VALUE", text)[1] + "=7"
    assert node.get(f"{path}?{query}").json() == [document]


def test_a_plain_filter_is_corrected_before_the_pages(node):
    text = detail(node.get(f"{POSTS}?page=2&perPage=3&name=Oar"), 400)
    assert "name:eq=VALUE" in text
    text = detail(node.get(f"{POSTS}?page=2&perPage=3&name:eq=Oar"), 400)
    assert obey(node, text).json() == DOCUMENTS[::4][3:6]
    assert "name:in=VALUE,VALUE" in detail(node.get(f"{POSTS}?name=Oar&name=oarlock"), 400)


def test_a_list_of_values_and_a_bound_get_their_operators(node):
    name = re.search(r"write (\S+)=VALUE", detail(node.get(f"{POSTS}?name=Oar,oarlock"), 400))[1]
    assert node.get(f"{POSTS}?{name}=Oar,oarlock").json() == where(lambda d: d["name"] in ("Oar", "oarlock"))
    name = re.search(r"write (\S+)=VALUE", detail(node.get(f"{POSTS}?min_price=20"), 400))[1]
    assert node.get(f"{POSTS}?{name.replace('FIELD', 'price')}=20").json() == FROM_20


def test_a_pattern_is_told_to_lose_its_wildcards(node):
    for query in "name:like=oar%25", "filter=" + quote('{"name":{"ilike":"oar%"}}'):
        assert re.search("leave out each %.*startsWith", detail(node.get(f"{POSTS}?{query}"), 400))
    assert node.get(f"{POSTS}?name:startsWith=oar").json() == where(lambda d: d["name"] in ("Oar", "oarlock"))


def test_only_a_read_takes_an_unknown_name_for_a_field(node):
    text = detail(node.get(advised(detail(node.get("/posts?name=Oar"), 404))[1]), 400)
    assert obey(node, text).json() == DOCUMENTS[::4]
    assert "instead" not in detail(node.request("DELETE", f"{POSTS}?name=Oar&limit=all"), 400)


def test_a_misspelt_parameter_and_a_direction_are_corrected(node):
    name = re.search(r"Did you mean (\w+)\?", detail(node.get(f"{POSTS}?ofset=28"), 400))[1]
    assert node.get(f"{POSTS}?{name}=28").json() == DOCUMENTS[28:]
    key = re.search(r"Write (\S+) in its place", detail(node.get(f"{POSTS}?sort=page,price:desc"), 400))[1]
    assert node.get(f"{POSTS}?sort=page,{key}").json() == sorted(DOCUMENTS, key=lambda d: (d["page"], -d["price"]))


@pytest.mark.parametrize("query, descends", [
    ("sort=price.desc.nullslast", True), ("sort=price.nullsfirst", False), ("sort=-price.nullslast", True),
    ("sort=price+DESC+NULLS+LAST", True), ("_sort=price.asc.nullslast", False),
])
def test_a_place_for_nulls_is_refused(node, query, descends):
    order = re.search(r"Write (\S+) for that order", detail(node.get(f"{POSTS}?{query}"), 400))[1]
    assert node.get(f"{POSTS}?{order}").json() == by_price(descends)
    assert order.endswith("&nulls=last") == query.lower().endswith("last")


@pytest.mark.parametrize("query, example", [
    ("where=price", r"as in (\S+)\."),
    ("filter={price:5}", r"as in (\S+)\."),
    ("search=oar", r"as in (\S+)\."),
    ("_order=desc", r"as in (\S+)\."),
    ("price:above=5", r"as in (\S+)\. For"),
    ("price=>20", r"such as (\S+),"),
    ("perPage=5000", r"write (limit=\d+)"),
    ("sort=price&sort=name", r"commas: (\S+)\."),
    ("sort=+price", r"example, (\S+)"),
    ("collation=caseless", r"as in (\S+)\."),
])
def test_the_example_in_an_error_is_valid(node, query, example):
    found = re.search(example, detail(node.get(f"{POSTS}?{query}"), 400))
    answer = node.get(f"{POSTS}?{quote(found[1], safe='=&:,')}")
    assert answer.status == 200


def test_a_bulk_delete_takes_only_what_was_meant(node):
    path = "/v1/collections/doomed"
    fill(node, path)
    obey(node, detail(node.request("DELETE", f"{path}?price>=20&limit=all"), 400))
    assert node.get(path).json() == CHEAP

    # Neither a page nor a second condition may get lost.
    assert "instead" not in detail(node.request("DELETE", f"{path}?price>1&page=2&limit=5"), 400)
    assert f"{path}/p00" not in detail(node.request("DELETE", f"{path}?id=p00&name=other"), 400)
    assert f"{path}/eq.p00" not in detail(node.request("DELETE", f"{path}?id=eq.p00"), 400)

    text = detail(node.request("DELETE", f"{path}?id=p00"), 400)
    assert node.request("DELETE", re.search(r"send DELETE to (\S+)\.$", text)[1]).status == 204
    assert node.get(path).json() == CHEAP[1:]


@pytest.mark.parametrize("query", ["dry_run=true", "status=old", "merge=true", "overwrite=false"])
def test_a_write_is_not_told_to_drop_its_condition(node, query):
    for method, body in ("PUT", "{}"), ("DELETE", None):
        assert "Remove" not in detail(node.request(method, f"{POSTS}/p00?{query}", body), 400)


def test_a_post_is_told_how_to_choose_its_id(node):
    path = "/v1/collections/chosen"
    field = re.search(r'a field "(\w+)"', detail(node.request("POST", path + "?id=ada", "{}"), 400))[1]
    assert node.request("POST", path, json.dumps({field: "ada"})).status == 201
    assert node.get(path + "/ada").status == 200


# ---- Paths ----

ENDPOINTS = {
    "/readyz": "/health /healthz /v1/health /api/v1/health /health/ready /_cluster/health /v1/readyz /actuator/health",
    "/livez": "/ping /health/live",
    "/v1/cluster": "/status /leader /v1/status /cluster /nodes /v1/cluster/members /v1/cluster/status /status/",
    "/openapi.json": "/docs /swagger.json /v1/openapi.json /api/docs",
    "/metrics": "/v1/metrics /stats",
    "/v1/collections": "/collections /api/collections /tables /_all_dbs",
    "/v1/indexes": "/indexes",
    "/": "/v1 /api /version /console",
}


@pytest.mark.parametrize("meant", ENDPOINTS)
def test_an_unknown_path_leads_to_its_endpoint(node, meant):
    for path in ENDPOINTS[meant].split():
        text = detail(node.get(path), 404)
        assert advised(text) == ("GET", meant)
        obey(node, text)


@pytest.mark.parametrize("path, meant", [
    ("/posts", DOCUMENTS),
    ("/api/v1/posts?price:gt=20", DEAR),
    ("/rest/v1/posts?limit=2", DOCUMENTS[:2]),
    ("/v1/collection/posts", DOCUMENTS),
    ("/api/collections/posts/records?limit=2", DOCUMENTS[:2]),
    ("/posts/p03", DOCUMENTS[3]),
    ("/api/collections/posts/records/p03", DOCUMENTS[3]),
    (POSTS + "/documents/p03", DOCUMENTS[3]),
    ("/posts/_doc/p03", DOCUMENTS[3]),
    (POSTS + "/documents", DOCUMENTS),
    (POSTS + "/search?q=oar", OARS),
])
def test_a_wrong_path_leads_to_the_documents(node, path, meant):
    answer = node.get(path)
    assert answer.status in (400, 404)
    assert obey(node, answer.json()["detail"]).json() == meant


def test_other_reads_lead_to_their_answers(node):
    count = obey(node, detail(node.get(POSTS + "/count?price:gt=20"), 404))
    assert count.header("x-total-count") == str(len(DEAR))
    for path in "/v1/cluster/leader", "/v1/cluster/members/a", "/v1/cluster/size":
        assert obey(node, detail(node.get(path), 405)).json()["leader"]["name"] == node.name
    assert advised(detail(node.get("/v1/tokens/app"), 405)) == ("GET", "/v1/tokens")

    method, target = advised(detail(node.request("POST", POSTS + "/search", '{"q":"oar"}'), 405))
    assert node.request(method, target.replace("WORDS", "oar")).json() == OARS
    method, target = advised(detail(node.request("POST", POSTS + "/query", '{"name":"Oar"}'), 405))
    assert node.request(method, target.replace("FIELD", "name").replace("VALUE", "Oar")).json() == DOCUMENTS[::4]


def test_a_wrong_path_keeps_the_query_of_a_delete(node):
    fill(node, "/v1/collections/old")
    obey(node, detail(node.request("DELETE", "/old?price:gte=20&limit=all"), 404))
    assert node.get("/v1/collections/old").json() == CHEAP

    assert "instead" not in detail(node.request("DELETE", "/old/"), 404)
    too_long = "/old?limit=all&name:ne=" + "x" * 1000 + "&price:lt=1"
    assert "instead" not in detail(node.request("DELETE", too_long), 404)


def test_a_misspelt_transaction_is_not_stored_as_a_document(node):
    body = json.dumps({"operations": [{"method": "put", "path": "made/a", "body": {}}]})
    obey(node, detail(node.request("POST", "/v1/transaction", body), 404), body)
    assert node.get("/v1/collections/made/a").status == 200


@pytest.mark.parametrize("name, method, path, status", [
    ("boats1", "PUT", "/v1/collections/boats1/schema?table=true", 400),
    ("boats2", "POST", "/v1/collections/boats2/schema?table=true", 405),
    ("boats3", "PUT", "/boats3/schema?table=true", 404),
])
def test_a_schema_is_declared_and_not_stored(node, name, method, path, status):
    collection = f"/v1/collections/{name}"
    obey(node, detail(node.request(method, path, SCHEMA), status), SCHEMA)
    assert node.get(collection).json() == []
    assert node.request("POST", collection, '{"other":1}').status == 422
    assert "name" in obey(node, detail(node.get(collection + "/schema"), 404)).body.decode()


def test_a_put_of_a_collection_leads_to_a_table(node):
    text = detail(node.request("PUT", "/v1/collections/made_by_put", SCHEMA), 405)
    assert node.request("PUT", re.search(r"PUT its schema to (\S+)", text)[1], SCHEMA).status < 300
    assert node.request("POST", "/v1/collections/made_by_put", '{"other":1}').status == 422


def test_an_index_and_a_reference_are_declared_and_not_stored(node):
    path = "/v1/collections/likes"
    for guess, kind in ("indexes?field=post", "indexes"), ("references?to=posts", "references"):
        method, target = advised(detail(node.request("PUT", f"{path}/{guess}"), 400))
        assert node.request(method, target.replace("FIELD", "post").replace("COLLECTION", "posts")).status < 300
        listed = obey(node, detail(node.get(f"{path}/{kind}"), 404)).json()
        assert any(item["collection"] == "likes" for item in listed)
    obey(node, detail(node.request("PUT", path + "/index/day"), 404))
    assert node.get(path + "/indexes/day").status == 200
    assert node.get(path).json() == []


@pytest.mark.parametrize("word, body", [("schema", SCHEMA), ("search", '{"fields":{"name":1}}')])
def test_a_declaration_is_not_stored_as_a_document(node, word, body):
    path = f"/v1/collections/stored/{word}"
    obey(node, detail(node.request("PUT", path, body), 400), body)
    assert node.get(path).status == 404 and node.get(path + "/current").status == 200

    # A document may have that id. With the id in its body it can be created, and afterwards also without.
    document = {"id": word, **json.loads(body)}
    assert node.request("PUT", path, json.dumps(document)).status == 201
    assert node.request("PUT", path, body).status == 200 and node.get(path).json() == document
    assert node.request("DELETE", path).status == 204
    assert node.request("PUT", path, '{"name":"an ordinary document"}').status == 201


def test_an_index_stays_unique(node):
    path = "/v1/collections/users"
    text = detail(node.request("POST", path + "/indexes", '{"field":"email","unique":true}'), 405)
    method, target = advised(text)
    assert node.request(method, target.replace("FIELD", "email") + re.search(r"add (\S+)\.", text)[1]).status < 300
    assert [node.request("POST", path, '{"email":"a"}').status for _ in range(2)] == [201, 409]


def test_a_table_that_refuses_its_schema_as_a_document_names_the_path(node):
    path = "/v1/collections/memos"
    assert node.request("PUT", path + "/schema/current?table=true", SCHEMA).status == 201
    wider = json.dumps({"type": "object", "properties": {"name": {"type": "string"}, "text": {"type": "string"}}})
    obey(node, detail(node.request("PUT", path + "/schema", wider), 400), wider)
    assert [node.request("POST", path, body).status for body in ('{"text":"a"}', '{"other":1}')] == [201, 422]
    assert "instead" not in detail(node.request("PUT", path + "/other", wider), 422)


def test_a_refused_schema_names_its_stray_copy(node):
    path = "/v1/collections/strays"
    assert node.request("PUT", path + "/schema", json.dumps({"id": "schema", **json.loads(SCHEMA)})).status == 201
    answer = node.request("PUT", path + "/schema/current?table=true", SCHEMA)
    assert 'the id "schema"' in detail(answer, 409) and 'the id "schema"' in answer.json()["warnings"][-1]
    assert node.request("DELETE", path + "/schema").status == 204
    assert node.request("PUT", path + "/schema/current?table=true", SCHEMA).status == 201


def test_the_curl_example_works_in_a_closed_cluster(make_cluster):
    node = make_cluster(1).start().wait_leader()
    token = node.request("POST", "/v1/tokens", '{"name":"admin","may":"manage"}').json()["token"]
    assert node.request("PUT", "/v1/tokens/anyone", '{"may":"nothing"}').status == 200

    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/x-www-form-urlencoded",
               "Host": node.address}
    text = detail(node.request("POST", POSTS, "{}", headers), 415)
    assert token not in text
    printed = subprocess.check_output(text[text.index("curl -L"):], shell=True, timeout=60,
                                      env=os.environ | {"CORACLE_TOKEN": token})
    assert json.loads(printed)["name"] == "value"


def test_a_follower_passes_the_advice_on(make_cluster):
    _, (follower,) = make_cluster(2, ["--follower-writes=forward"]).start().wait_formed()
    answer = follower.request("PUT", "/v1/collections/boats/schema", SCHEMA)
    assert advised(detail(answer, 400)) == ("PUT", "/v1/collections/boats/schema/current")


def test_a_collection_may_be_called_health(node):
    document = obey(node, detail(node.request("POST", "/health", "{}"), 404), "{}").json()
    assert node.get("/v1/collections/health").json() == [document]
    assert "/v1/collections/NAME" in detail(node.get("/health"), 404)


# ---- Any text ----

def test_advice_has_the_prefix_of_a_proxy(node):
    for path in "/health", "/posts", POSTS + "?price>20", POSTS + "/schema":
        text = node.get(path, headers={"X-Forwarded-Prefix": "/db"}).json()["detail"]
        assert advised(text)[1].startswith("/db/")


def test_any_text_stays_text(node):
    pieces = ["price", "page", "sort", "_sort", "_limit", "id", "order", "filter", "desc", "gt", "in", "not", "like",
              "1", "_", "__", "\r\nX-Added: 1", "\0", "\x1b", "\xff", "%s", "&&", *"<>![]().,:='\"*$&# -"]
    seed = random.randrange(1 << 32)
    print("seed", seed)
    chance = random.Random(seed)

    def text():
        return quote("".join(chance.choices(pieces, k=chance.randrange(4))), safe="", encoding="latin-1")

    for _ in range(1000):
        query = "&".join(f"{text()}={text()}" for _ in range(chance.randint(1, 2)))
        path = chance.choice([POSTS + "?", POSTS + "?_page=1&", POSTS + "?sort=price.desc&", POSTS + "/schema?"])
        answer = node.get(path + query)
        assert answer.status in (200, 400, 404) and not answer.header("x-added"), query
        if answer.status == 400 and " instead." in answer.json()["detail"] and "schema" not in path:
            assert re.fullmatch(r"[\w%+,:/*@.~=&?-]+", advised(answer.json()["detail"])[1], re.ASCII), query


# ---- No leader ----

@pytest.mark.elections
def test_a_learner_names_the_voter_to_start(make_cluster):
    cluster = make_cluster(1).start()
    voter = cluster.wait_leader()
    assert voter.put("a", "{}").status == 201
    learner = cluster.new_node("b")
    cluster.nodes.append(learner)
    learner.start()
    path = "/v1/collections/items/a?wait_ms=0"
    wait_until("the learner has the document", lambda: learner.get(path + "&consistency=stale").status == 200)

    voter.kill()

    def named_voter():
        answer = learner.get(path)
        return answer.status == 503 and re.search(r"the only voter, (\w+), is down, start it", answer.json()["detail"])

    assert wait_until("the learner names the voter", named_voter)[1] == voter.name
    voter.start()
    wait_until("the learner reads again", lambda: learner.get("/v1/collections/items/a").status == 200)
