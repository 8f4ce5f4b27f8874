#include "slice_requests.h"

#include "api_client.h"

#define NDJSON "Content-Type: application/x-ndjson\r\n"
#define CSV "Content-Type: text/csv\r\n"
#define ACCEPT_NDJSON "Accept: application/x-ndjson\r\n"
#define MINIMAL "Prefer: return=minimal\r\n"
/* Its filters search long texts and arrays, so they pause. */
#define CONDITIONAL                                                                                          \
  "{\"plus\":[\"n\",{\"if\":[{\"body\":{\"contains\":\"none\"}},1,{\"if\":[{\"lines.price\":{\"gt\":2},"     \
  "\"notes\":{\"any\":{\"contains\":\"note3\"}}},{\"round\":[\"n\",-1]},2]}]}]}"
#define KEY(name) "Idempotency-Key: " name "\r\n"
#define READ "wait_ms=5&min_revision=17&consistency=linearizable"
#define STALE "consistency=stale&max_stale_ms=1000"
#define CHANGES "/v1/changes?wait_ms=0&collection=items"
#define LARGE "\"a\":\"$JSON$JSON\",\"b\":[\"$JSON\",{\"c\":\"$JSON\"}]"
#define GET(status, target)                                                                                  \
  { status, "GET", target, NULL, NULL }

static const struct slice_request node[] = {
    GET(200, "/"),
    {200, "GET", "/", "Accept: text/html\r\n", NULL},
    {304, "GET", "/", "Accept: text/html\r\nIf-None-Match: $ETAG\r\n", NULL},
    {204, "OPTIONS", "/", NULL, NULL},
    GET(200, "/page/index.html"),
    GET(200, "/page/main.js"),
    GET(200, "/page/style.css"),
    GET(200, "/page/icon.svg"),
    {304, "GET", "/page/icon.svg", "If-None-Match: $ETAG\r\n", NULL},
    GET(200, "/client.js"),
    {304, "GET", "/client.js", "If-None-Match: $ETAG\r\n", NULL},
    GET(200, "/client.py"),
    {304, "GET", "/client.py", "If-None-Match: $ETAG\r\n", NULL},
    GET(200, "/openapi.json"),
    GET(200, "/livez"),
    GET(200, "/readyz?consistency=linearizable"),
    GET(200, "/readyz?" STALE),
    GET(200, "/readyz?indexes=true"),
    GET(200, "/metrics"),
    GET(200, "/v1/activity?seconds=60&after=a"),
    GET(200, ITEMS "/undo/forecast?change=drop"),
    GET(200, ITEMS "/undo/forecast?change=delete&cascaded=3&nulled=2"),
    GET(200, ITEMS "/undo/forecast?change=patch&documents=2&patch_bytes=9&batch=true"),
    GET(200, "/v1/cluster"),
    GET(200, "/v1/cluster/events?after=0"),
    {101, "GET", "/v1/replication",
     "Connection: Upgrade\r\nUpgrade: coracle-replication/1\r\nAuthorization: Bearer " TOKEN "\r\n", NULL},
    {204, "POST", "/v1/cluster/backups?age_ms=5&copied=true", NULL, NULL},
    {200, "POST", "/v1/cluster/leader?wait_ms=5", JSON, "{$SPACE\"name\":\"a\"}"},
    {200, "PUT", "/v1/cluster/size?wait_ms=5", JSON, "{$SPACE\"size\":5}"},
    {200, "DELETE", "/v1/cluster/members/b?wait_ms=5", NULL, NULL},
    {202, "POST", "/v1/cluster/forget?wait_ms=5", NULL, NULL},
    {200, "POST", "/v1/cluster/upgrade?wait_ms=5", NULL, NULL},
    {0},
};

static const struct slice_request tokens[] = {
    {201, "POST", "/v1/tokens?wait_ms=5", JSON, "{$SPACE\"name\":\"shop\",\"may\":\"write\"}"},
    {200, "PUT", "/v1/tokens/shop?wait_ms=5", JSON, "{$SPACE\"may\":\"write\",\"collections\":[\"items\"]}"},
    {200, "PATCH", "/v1/tokens/shop?wait_ms=5", JSON, "{$SPACE\"may\":\"read\"}"},
    {201, "POST", "/v1/tokens/shop?wait_ms=5", JSON, "{$SPACE\"expires_in\":60}"},
    {200, "DELETE", "/v1/tokens/shop/former?wait_ms=5", NULL, NULL},
    {201, "POST", "/v1/tokens/shop", JSON, "{}"},
    {200, "DELETE", "/v1/tokens/shop/latter?wait_ms=5", NULL, NULL},
    GET(200, "/v1/tokens?" READ),
    GET(200, "/v1/tokens?" STALE),
    {204, "DELETE", "/v1/tokens/shop?wait_ms=5", NULL, NULL},
    {201, "POST", "/v1/tokens", JSON, "{\"name\":\"admin\",\"may\":\"manage\"}"},
    {200, "PUT", "/v1/tokens/anyone", JSON, "{\"may\":\"read\",\"collections\":[\"it*\"]}"},
    GET(200, "/v1/collections"),
    GET(200, "/v1/changes?since=0&fields=title"),
    {0},
};

static const struct slice_request lists[] = {
    GET(200, "/v1/collections?" READ),
    GET(200, "/v1/collections?limit=1&after=a&" STALE),
    {200, "GET", "/v1/collections", ACCEPT_NDJSON MINIMAL, NULL},
    GET(200, ITEMS "?" READ),
    GET(200, ITEMS "?limit=5&" STALE),
    GET(200, ITEMS "?after=3&offset=2&count=false"),
    GET(200, ITEMS "?fields=id,title,address.city,lines.1.price,notes.0"),
    GET(200, ITEMS "?fields=body,n&with=revision"),
    GET(200, ITEMS "?with=expires_in&n:lt=3"),
    GET(200, ITEMS "?with=revision,expires_in&fields=title"),
    GET(200, ITEMS "?sort=-n&limit=5&fields=id"),
    GET(200, ITEMS "?sort=state,-title&limit=4&state:in=open,done"),
    GET(200, ITEMS "?sort=body&limit=5&fields=n"),
    GET(200, ITEMS "?where=state:eq=open&n:ne=4&n:gt=0&n:lte=10"),
    GET(200, ITEMS "?n:gte=2&n:notIn=3,4&address.city:exists=true&none:exists=false"),
    GET(200, ITEMS "?tags:contains=t1&body:notContains=nowhere"),
    GET(200, ITEMS "?body:containsAny=end3,end4"),
    GET(200, ITEMS "?body:endsWith=END5&title:startsWith=T&state:prefix=do"),
    GET(200, ITEMS "?state:eq:or=open&n:gt:or=9&fields=n"),
    GET(200, ITEMS "?lines.*.price:gt=8&notes.*:contains=note"),
    GET(200, ITEMS "?id:in=1,5,7&fields=title"),
    GET(200, ITEMS
        "?filter={\"$or\":[{\"lines\":{\"any\":{\"price\":{\"gt\":8}}}},{\"$not\":{\"n\":{\"gt\":2}}}]}"),
    GET(200,
        ITEMS "?filter={\"notes\":{\"any\":{\"contains\":\"note2\"}},\"address\":{\"ne\":{\"city\":1}}}"),
    GET(200, ITEMS "?state:eqCaseless=OPEN&none:isNull=true&sort=-body&collation=caseless&fields=n"),
    GET(200, ITEMS "?q=end7+fjord"),
    GET(200, ITEMS "?q=%22oar+note2%22&search=notes.*,title"),
    GET(200, ITEMS "?state:eq=open&sort=-n&limit=2&explain=true"),
    GET(200, ITEMS "?group=state,address.city&sum=n&avg=n&min=title&max=n"),
    GET(200, ITEMS "?group=tags&sort=-count&limit=2"),
    GET(200, ITEMS "?group=state&count_distinct=tags,lines.*.price,n&sort=-count_distinct.n"),
    GET(200, ITEMS "?sort=-none,n&nulls=last&fields=n"),
    GET(200,
        ITEMS "?fields=k&join={\"k\":{\"count_distinct\":\"items\",\"by\":\"n\",\"of\":\"lines.price\"}}"),
    GET(200, ITEMS "?group=state&sum=n&having={%22sum.n%22:{%22gtField%22:%22count%22}}"),
    GET(200, ITEMS "?title:ltField=body&lines:eqField=lines&address:neField=notes&fields=n"),
    GET(200, ITEMS "?group=body:20&sum=lines.*.price&q=oar"),
    GET(200, ITEMS "?group=n,state&buckets=0,2,5"),
    GET(400, ITEMS "?group=body"),
    GET(200, ITEMS "?_sort=n&_order=desc&_start=1&_end=4&state=open"),
    GET(200, ITEMS "?_page=2&_limit=3&body_like=fjord"),
    GET(200, ITEMS "?limit=2&join={\"same\":{\"one\":\"items\",\"by\":\"n\",\"join\":{\"others\":{"
                   "\"many\":\"items\",\"by\":\"lines.*.price\",\"sort\":\"body\",\"fields\":\"title\"}}}}"),
    GET(200, ITEMS "?filter={\"$not\":{\"$has\":{\"many\":\"items\",\"by\":\"n\"}}}"),
    GET(200, ITEMS
        "?sort=-same.body,x&limit=3&same.lines.price:gt=2&join={\"same\":{\"one\":\"items\",\"by\":\"n\"}}"
        "&compute={\"x\":{\"times\":[\"n\",\"same.lines.1.price\"]}}"),
    GET(200, ITEMS
        "?fields=n&most:contains=note&join={\"most\":{\"max\":\"items\",\"by\":\"n\",\"of\":\"notes\"}}"),
    GET(200, ITEMS "?sum=x,y&join={\"y\":{\"sum\":\"items\",\"by\":\"n\",\"of\":" CONDITIONAL "}}"
                   "&compute={\"x\":" CONDITIONAL "}"),
    GET(200, ITEMS "?sort=x&limit=3&compute={\"x\":" CONDITIONAL "}"),
    GET(200, ITEMS "?group=same.tags&sum=total&join={\"same\":{\"one\":\"items\",\"by\":\"n\"},"
                   "\"total\":{\"sum\":\"items\",\"by\":\"n\",\"of\":\"lines.price\"}}"),
    GET(200, ITEMS "?expand=n:items,lines.*.price:items,notes.*:others&fields=title&with=revision&limit=2"),
    {200, "POST", "/v1/reads?" READ, JSON,
     "{$SPACE\"reads\":[{\"path\":\"items/3\",\"fields\":\"notes,n\",\"expand\":\"n:items\"},"
     "{\"path\":\"items\",\"sort\":\"body\",\"limit\":3,\"with\":\"expires_in\",\"expand\":\"n:items\"},"
     "{\"path\":\"items\",\"filter\":{\"id\":{\"in\":[\"1\",\"7\"]}},\"fields\":[\"title\"]},"
     "{\"path\":\"items\",\"q\":\"note2\",\"limit\":0},{\"path\":\"items/none\"},{\"path\":\"items/6\"}]}"},
    {200, "POST", "/v1/reads?" STALE, JSON,
     "{\"reads\":[{\"path\":\"items\",\"group\":\"tags\",\"sum\":\"lines.*.price\",\"offset\":1,\"limit\":2}]"
     "}"},
    {200, "POST", "/v1/reads", JSON,
     "{\"reads\":[{\"path\":\"items\",\"where\":\"n:lt=5\",\"fields\":\"id\",\"guard\":true}]}"},
    {200, "POST", "/v1/reads", JSON,
     "{\"reads\":[{\"path\":\"items/3\",\"etag\":\"content\"},"
     "{\"path\":\"items\",\"sort\":\"body\",\"limit\":3,\"documents\":false,\"etag\":\"content\"}]}"},
    {200, "POST", "/v1/reads", JSON,
     "{\"reads\":[{\"path\":\"items\",\"sort\":\"body\",\"limit\":3,\"expand\":\"n:items\",\"overlay\":["
     "{\"path\":\"items/3\",\"document\":{\"body\":\"$JSON\",\"n\":1}},{\"path\":\"items/"
     "2\",\"document\":null}]}]}"},
    {200, "POST", "/v1/reads", JSON "Prefer: written-since=3\r\n",
     "{\"reads\":[{\"path\":\"items/3\"},{\"path\":\"items\",\"where\":\"address.city:in=c1,c2\"},"
     "{\"path\":\"items\",\"where\":\"state:eq=open\",\"fields\":\"n\",\"overlay\":["
     "{\"path\":\"items/3\",\"document\":{\"body\":\"$JSON\",\"state\":\"open\"}}]}]}"},
    {200, "POST", "/v1/reads?lock=7&lock_ms=1", JSON,
     "{\"exclusive\":[\"items/3\"],\"shared\":[\"items\"],"
     "\"reads\":[{\"path\":\"items/3\"},{\"path\":\"items\",\"q\":\"note2\",\"limit\":3}]}"},
    {400, "POST", "/v1/reads", JSON,
     "{\"reads\":[{\"path\":\"items\",\"q\":\"note2\"},{\"path\":\"items\",\"group\":\"body\"}]}"},
    GET(200, ITEMS "/3?" READ),
    {304, "GET", ITEMS "/3?" STALE, "If-None-Match: $ETAG\r\n", NULL},
    {200, "GET", ITEMS "/3", "If-Match: $ETAG\r\n", NULL},
    {0},
};

static const struct slice_request changes[] = {
    GET(200, CHANGES "&since=0"),
    GET(200, CHANGES "&since=0&fields=id,title"),
    GET(200, CHANGES "&since=0&where=state:eq=open&fields=body,address"),
    GET(200, CHANGES "&since=0&q=note2&search=notes"),
    GET(200, CHANGES "&since=$POSITION&n:lt=5&fields=id,notes.1"),
    GET(200, CHANGES "&since=0&filter={\"notes\":{\"any\":{\"contains\":\"note2\"}}}"),
    GET(200, "/v1/changes?since=0"),
    GET(200, "/v1/changes?since=0&collection=items&state:eq=open&fields=n,lines"),
    {200, "GET", "/v1/changes?collection=items&q=end3&fields=title", "Last-Event-ID: $POSITION\r\n", NULL},
    {0},
};

static const struct slice_request documents[] = {
    {201, "POST", ITEMS "?wait_ms=5&expires_in=60&renew=false", JSON KEY("a"), "{" LARGE "}"},
    {201, "POST", ITEMS "?wait_ms=5&expires_in=60&renew=false", JSON KEY("a"), "{" LARGE "}"},
    {201, "POST", ITEMS, JSON MINIMAL "If-None-Match: *\r\n", "{" LARGE ",\"id\":\"x\"}"},
    {412, "POST", ITEMS, JSON "If-Match: \"1\"\r\n", "{" LARGE ",\"id\":\"x\"}"},
    {400, "POST", ITEMS, JSON, "{" LARGE ",\"a\":1}"},
    {201, "PUT", ITEMS "/y?wait_ms=5&timestamps=keep&expires_in=60", JSON "If-None-Match: *\r\n",
     "{" LARGE "}"},
    {204, "PUT", ITEMS "/y?expires_in=9&renew=false", JSON KEY("b") MINIMAL "If-Match: $ETAG\r\n",
     "{" LARGE "}"},
    {200, "PATCH", ITEMS "/y?wait_ms=5&timestamps=keep&expires_in=5", JSON KEY("c") "If-Match: $ETAG\r\n",
     "{\"a\":null,\"d\":{" LARGE "}}"},
    {200, "PATCH", ITEMS "/2", JSON,
     "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":1.5},{\"op\":\"include\",\"path\":\"/"
     "notes\",\"value\":"
     "\"$JSON\"},{\"op\":\"exclude\",\"path\":\"/tags\",\"value\":\"t2\"},{\"op\":\"copy\",\"from\":\"/"
     "body\","
     "\"path\":\"/copy\"},{\"op\":\"move\",\"from\":\"/lines/0\",\"path\":\"/"
     "line\"},{\"op\":\"test\",\"path\":"
     "\"/notes/1\",\"value\":\"$JSON\"},{\"op\":\"replace\",\"path\":\"/address\",\"value\":{" LARGE "}},"
     "{\"op\":\"add\",\"path\":\"/tags/-\",\"value\":1},{\"op\":\"remove\",\"path\":\"/title\"}]"},
    {422, "PATCH", ITEMS "/2", JSON KEY("d"), "[{\"op\":\"test\",\"path\":\"/body\",\"value\":\"$JSON\"}]"},
    {201, "PATCH", ITEMS "/z?create=true&expires_in=5&renew=false", JSON MINIMAL "If-None-Match: *\r\n",
     "{" LARGE "}"},
    {204, "DELETE", ITEMS "/z?wait_ms=5", KEY("e") "If-Match: $ETAG\r\n", NULL},
    GET(200, ITEMS "/6?where=body:contains=end6&filter={\"n\":6}"),
    GET(404, ITEMS "/6?body:contains=nowhere"),
    {200, "PATCH", ITEMS "/6?where=body:contains=end6&filter={\"n\":6}", JSON KEY("g"), "{\"seen\":1}"},
    {404, "PUT", ITEMS "/6?body:contains=nowhere", JSON KEY("h"), "{" LARGE "}"},
    {200, "PUT", ITEMS "/x?where=a:exists=true&filter={\"id\":\"x\"}", JSON, "{" LARGE "}"},
    {412, "DELETE", ITEMS "/x?a:notContains=nowhere", "If-Match: \"1\"\r\n", NULL},
    {200, "POST", "/v1/transactions", JSON,
     "{\"operations\":[{\"method\":\"patch\",\"path\":\"items/6\",\"filter\":{\"seen\":1},\"body\":{}},"
     "{\"method\":\"put\",\"path\":\"items/x\",\"filter\":{\"a\":\"$JSON$JSON\"},\"body\":{" LARGE "}}]}"},
    {204, "DELETE", ITEMS "/x?where=a:notContains=nowhere&filter={\"id\":\"x\"}", KEY("i"), NULL},
    {412, "DELETE", ITEMS "/y", "If-None-Match: *\r\n", NULL},
    {200, "POST", "/v1/transactions?wait_ms=5&timestamps=keep", JSON KEY("f"),
     "{\"operations\":[{\"method\":\"put\",\"path\":\"items/t\",\"body\":{" LARGE "}},"
     "{\"method\":\"patch\",\"path\":\"items/3\",\"body\":{" LARGE "}},"
     "{\"method\":\"patch\",\"path\":\"items/4\",\"body\":[{\"op\":\"increment\",\"path\":\"/"
     "n\",\"value\":1}]},"
     "{\"method\":\"post\",\"path\":\"items\",\"body\":{\"a\":\"$JSON\"}},"
     "{\"method\":\"delete\",\"path\":\"items/5\"}]}"},
    {200, "POST", "/v1/transactions", JSON,
     "{\"operations\":[{\"method\":\"check\",\"path\":\"items/5\",\"if_none_match\":\"*\"},"
     "{\"method\":\"patch\",\"path\":\"items/3\",\"body\":{" LARGE "}},"
     "{\"method\":\"check\",\"path\":\"items\",\"q\":\"note2\",\"sort\":\"body\",\"if_match\":\"*\"},"
     "{\"method\":\"check\",\"path\":\"items\",\"filter\":{\"body\":\"$JSON!\"},\"if_none_match\":\"*\"}]}"},
    {409, "POST", "/v1/transactions", JSON KEY("check"),
     "{\"operations\":[{\"method\":\"delete\",\"path\":\"items/3\"},"
     "{\"method\":\"check\",\"path\":\"items\",\"expand\":\"n:items\","
     "\"if_match\":\"0123456789abcdef0123456789abcdef\"}]}"},
    {204, "POST", "/v1/transactions", JSON MINIMAL,
     "{\"operations\":[{\"method\":\"patch\",\"path\":\"items/3\",\"body\":{\"b\":null}}]}"},
    {409, "POST", "/v1/transactions", JSON,
     "{\"operations\":[{\"method\":\"patch\",\"path\":\"items/3\",\"body\":{" LARGE "}},"
     "{\"method\":\"patch\",\"path\":\"items/4\",\"if_match\":\"\\\"1\\\"\",\"body\":{}}]}"},
    GET(200, CHANGES "&since=$POSITION&n:lt=5&fields=b"),
    {0},
};

static const struct slice_request changes_by_filter[] = {
    {200, "PATCH", ITEMS "?where=state:eq=open&sort=-n&limit=1&fields=id,notes&with=revision", JSON KEY("a"),
     "{\"state\":\"taken\"}"},
    {200, "PATCH", ITEMS "?where=state:eq=open&sort=-n&limit=1&fields=id,notes&with=revision", JSON KEY("a"),
     "{\"state\":\"taken\"}"},
    {200, "PATCH",
     ITEMS "?q=note3&search=notes&limit=3&with=expires_in&timestamps=keep&expires_in=9&renew=false", JSON,
     "{" LARGE "}"},
    {200, "PATCH", ITEMS "?n:gte=0&limit=9&fields=title,body&with=revision,expires_in&wait_ms=5", JSON,
     "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":1}]"},
    {200, "PATCH", ITEMS "?n:gte=0&limit=all", JSON,
     "[{\"op\":\"add\",\"path\":\"/x\",\"value\":1},{\"op\":\"compute\",\"path\":\"/"
     "x\",\"value\":" CONDITIONAL "}]"},
    {200, "PATCH", ITEMS "?n:gt=6&limit=all", JSON MINIMAL, "{\"late\":\"$JSON\"}"},
    {422, "PATCH", ITEMS "?n:gt=0&sort=n&limit=all", JSON,
     "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":1,\"max\":8}]"},
    {200, "DELETE", ITEMS "?filter=body&limit=2", JSON, "{$SPACE\"filter\":{\"title\":\"none\"}}"},
    {200, "PATCH", ITEMS "?filter=body&sort=title&collation=caseless&nulls=last&limit=2", JSON,
     "{\"filter\":{\"notes\":{\"any\":{\"contains\":\"note\"}}},\"patch\":{" LARGE "}}"},
    {200, "DELETE",
     ITEMS "?filter={\"$not\":{\"n\":{\"gt\":1}}}&sort=title&collation=caseless&nulls=last&limit=1", NULL,
     NULL},
    {200, "DELETE", ITEMS "?where=state:eq=done&sort=n&limit=1&fields=notes&with=revision", KEY("b"), NULL},
    {200, "DELETE", ITEMS "?q=note4&search=notes&limit=2&with=expires_in&wait_ms=5", NULL, NULL},
    {200, "DELETE", ITEMS "?n:gt=8&limit=3&fields=title&with=revision,expires_in", NULL, NULL},
    {200, "DELETE", ITEMS "?state:eq=open&limit=all", MINIMAL, NULL},
    {204, "DELETE", ITEMS "?drop=true", NULL, NULL},
    {0},
};

static const struct slice_request indexes[] = {
    {201, "PUT", ITEMS "/indexes/state,n?wait_ms=5", NULL, NULL},
    {201, "PUT", ITEMS "/indexes/n?unique=true", NULL, NULL},
    {201, "PUT", ITEMS "/indexes/title?unique=caseless", NULL, NULL},
    {409, "PUT", ITEMS "/indexes/state?unique=true", NULL, NULL},
    {201, "PUT", ITEMS "/indexes/title?unique=ascii&arrays=skip", NULL, NULL},
    {201, "PUT", ITEMS "/indexes/title?unique=unicode&arrays=refuse", NULL, NULL},
    {409, "PUT", ITEMS "/x", JSON, "{" LARGE ",\"title\":\"TITLE 1\"}"},
    {409, "PATCH", ITEMS "?n:gt=1&sort=n&limit=all", JSON, "{\"title\":\"same\"}"},
    GET(200, ITEMS "/indexes/n?" READ),
    GET(200, ITEMS "/indexes/n?" STALE),
    GET(200, "/v1/indexes?" READ),
    GET(200, "/v1/indexes?" STALE),
    {200, "GET", "/v1/collections", ACCEPT_NDJSON, NULL},
    {200, "POST", "/v1/collections?existing=replace&wait_ms=5", NDJSON, "$BODY"},
    {201, "PUT", ITEMS "/indexes/title?collation=caseless", NULL, NULL},
    {201, "PUT", ITEMS "/search/current?wait_ms=5", JSON, "{\"fields\":{\"title\":1}}"},
    GET(200, ITEMS "/search/current?" READ),
    GET(200, ITEMS "/search/current?" STALE),
    {200, "PUT", ITEMS "/search/current", JSON, "{\"fields\":{\"body\":1,\"notes.*\":2}}"},
    GET(200, ITEMS "?match=%22oar+note2%22+end7&words=any&with=score&fields=n"),
    GET(200, ITEMS "?match=fjord+no&words=typing&n:gt=2&limit=2&fields=n&with=revision,score"),
    GET(200, ITEMS "?match=oar+note3&words=all&fields=n&with=expires_in,score"),
    GET(200, ITEMS "?match=oar&sort=-n&limit=2&fields=n&with=revision,expires_in,score"),
    {412, "PUT", ITEMS "/search/current", JSON "If-Match: \"1\"\r\n", "{\"fields\":{\"n\":1}}"},
    {412, "PUT", ITEMS "/search/current", JSON "If-None-Match: *\r\n", "{\"fields\":{\"n\":1}}"},
    {412, "DELETE", ITEMS "/search/current", "If-Match: \"1\"\r\n", NULL},
    {412, "DELETE", ITEMS "/search/current", "If-None-Match: *\r\n", NULL},
    {204, "DELETE", ITEMS "/search/current?wait_ms=5", NULL, NULL},
    {204, "DELETE", ITEMS "/indexes/n?wait_ms=5", NULL, NULL},
    {409, "PUT", ITEMS "/references/title?to=lists&on_delete=refuse&dry_run=true", NULL, NULL},
    {200, "PUT", ITEMS "/references/parent?to=lists&on_delete=refuse&dry_run=true", NULL, NULL},
    {201, "PUT", ITEMS "/references/parent?to=lists&on_delete=null&wait_ms=5", NULL, NULL},
    {200, "PUT", ITEMS "/references/parent?to=lists&on_delete=cascade", NULL, NULL},
    GET(200, ITEMS "/references/parent?" READ),
    GET(200, ITEMS "/references/parent?" STALE),
    GET(200, "/v1/references?" READ),
    GET(200, "/v1/references?" STALE),
    {204, "DELETE", ITEMS "/references/parent?wait_ms=5", NULL, NULL},
    {0},
};

#define LINES                                                                                                \
  "{" LARGE ",\"id\":\"1\"}\r\n\n{\"id\":\"new\"," LARGE "}\n{\"id\":\"bad\"," LARGE "\n{\"id\":2,\"n\":"    \
  "null}"
#define SHEET                                                                                                \
  "Goods\r\n\r\nsku;price;zip;note\r\na;1,5;01067;\"$CELL\"\r\nb;N/A;80331;\"$CELL\"\r\nc;2\r\nsum;3,5;;"
#define VISITS "/v1/collections/visits"
#define VISIT "id;at;note\na;1/3/26 11:00;\"$CELL\"\n"
#define BACKUP(document)                                                                                     \
  "{\"coracle_backup\":1}\n{\"collection\":\"items\",\"document\":" document                                 \
  "}\n{\"end\":true,\"documents\":1}\n"

static const struct slice_request imports[] = {
    {200, "POST", ITEMS "?existing=fail&summary=true", NDJSON, "\xef\xbb\xbf" LINES},
    {200, "POST", ITEMS "?existing=merge&expires_in=60", NDJSON, LINES},
    {200, "POST", ITEMS "?existing=replace", NDJSON MINIMAL, LINES},
    {200, "POST", ITEMS, NDJSON,
     "{\"id\":\"long\"," LARGE
     ",\"z\":\"$JSON$JSON$JSON$JSON$JSON$JSON$JSON$JSON$JSON$JSON\"}\n{\"id\":\"next\"}\n"},
    {400, "POST", ITEMS, CSV, SHEET},
    {200, "POST", ITEMS "?dry_run=true&rows=2&decimal=auto&separator=auto&quotes=auto&short=refuse", CSV,
     SHEET},
    {200, "POST",
     ITEMS "?id=sku&text=zip&numbers=price&null=NULL&missing=N/"
           "A&decimal=comma&separator=semicolon&quotes=double&short=allow&header=3&last=8&encoding=utf-8",
     CSV, SHEET},
    {200, "POST", ITEMS "?id=id&existing=merge&separator=tab&decimal=point", CSV,
     "id\tn\tt\n3\t1.250\t\"$CELL\"\n"},
    {200, "POST", ITEMS "?columns=id,n&existing=merge&nulls=store", CSV, "3,NULL\n"},
    {200, "POST", ITEMS "?existing=merge&nulls=ignore", "Content-Type: text/tab-separated-values\r\n",
     "id\tt\n3\tNULL\n"},
    {400, "POST", ITEMS "?existing=merge&nulls=ask", CSV, "id,t\n3,NULL\n"},
    {200, "POST", ITEMS "?existing=merge&nulls=ask", CSV, "id,absent\n3,NULL\n"},
    {200, "POST", ITEMS "?id=id&separator=bar&quotes=none&encoding=latin1", CSV, "id|t\nq|\"\xe4\n"},
    {200, "POST", ITEMS "?by=id&existing=merge&timestamps=keep", NDJSON, LINES},
    {200, "POST", ITEMS "?by=id&find=documents", NDJSON, LINES},
    {200, "POST", ITEMS "?by=id&find=ids", NDJSON, LINES},
    {200, "POST", ITEMS "?file=json&id_copy=t&dry_run=true", NDJSON, LINES},
    {200, "POST", ITEMS "?file=csv&existing=merge&dry_run=true&prune=true&max_delete=1000", CSV,
     "id,t\nq,new\n"},
    {200, "POST", "/v1/collections/feed?file=json", NDJSON,
     "{\"id\":1," LARGE "}\n{\"id\":2," LARGE "}\n{\"id\":3}\n"},
    {200, "POST", "/v1/collections/feed?prune=true&max_delete=2&where=id:ne=3&filter=%7B%22id%22:1%7D",
     NDJSON, "{\"id\":4}\n"},
    {200, "POST", "/v1/collections/feed?prune=true&by=id", NDJSON, "{\"id\":4}\n{\"id\":3}\n"},
    {200, "POST", ITEMS "?by=id&existing=merge&near_keys=allow", CSV, "id,t\nq,\"$CELL\"\nQ,new\n"},
    {200, "POST", ITEMS "?by=id&existing=merge&near_keys=refuse", CSV, "id,t\nq,\"$CELL\"\n03,new\n"},
    {200, "GET", ITEMS, "Accept: text/csv\r\n", NULL},
    {200, "POST", ITEMS "?exported=true&separator=comma&existing=replace", CSV, "$BODY"},
    {201, "POST", "/v1/tokens", JSON, "{\"name\":\"shop\",\"may\":\"write\"}"},
    {200, "GET", "/v1/collections?tokens=true", ACCEPT_NDJSON, NULL},
    {200, "POST", "/v1/collections?tokens=true&existing=replace", NDJSON, "$BODY"},
    {200, "POST", "/v1/collections?existing=replace&edited=true", NDJSON, BACKUP("{" LARGE ",\"id\":\"r\"}")},
    {200, "POST", "/v1/collections?existing=keep&same_ids=true&declare=items", NDJSON,
     BACKUP("{" LARGE ",\"id\":\"k\"}")},
    {200, "POST", "/v1/collections?existing=replace&dry_run=true", NDJSON,
     BACKUP("{" LARGE ",\"id\":\"d\"}")},
    {200, "POST", "/v1/collections?collections=absent", NDJSON, BACKUP("{" LARGE ",\"id\":\"c\"}")},
    {409, "POST", "/v1/collections?existing=fail", NDJSON, BACKUP("{" LARGE ",\"id\":\"r\"}")},
    {204, "DELETE", ITEMS "?drop=true", NULL, NULL},
    {204, "DELETE", "/v1/collections/others?drop=true", NULL, NULL},
    {204, "DELETE", "/v1/collections/feed?drop=true", NULL, NULL},
    {200, "POST", "/v1/collections?existing=fail", NDJSON, BACKUP("{" LARGE ",\"id\":\"r\"}")},
    {0},
};

#define SCHEMA ITEMS "/schema/current"
#define TEXTS(n)                                                                                             \
  "{$SPACE\"properties\":{\"a\":{\"minLength\":9},\"body\":{\"pattern\":\"end[0-9]+$\"},\"n\":{"             \
  "\"maximum\":" n "},\"b\":{\"uniqueItems\":true}}}"
#define TOO_HIGH "{" LARGE ",\"n\":99}"

static const struct slice_request schemas[] = {
    {200, "PUT", SCHEMA "?dry_run=true", JSON, TEXTS("8")},
    {200, "PUT", SCHEMA "?dry_run=true&nullable=true&strict=false", JSON,
     "{$SPACE\"nullable\":true,\"tpye\":1}"},
    {201, "PUT", VISITS "/schema/current?strict=true", JSON,
     "{\"properties\":{\"at\":{\"type\":\"string\",\"format\":\"date-time\"},\"note\":{\"type\":\"string\"}}"
     "}"},
    {200, "POST", VISITS "?dry_run=true&dates=auto&escapes=auto&unix=auto", CSV, VISIT},
    {200, "POST", VISITS "?convert=true&unix=seconds&skip=body&rename=t=at", NDJSON,
     "{" LARGE ",\"t\":1,\"Note\":\"x\"}\n"},
    {200, "POST", VISITS "?unix=milliseconds&times=at", NDJSON, "{$SPACE\"at\":1}\n"},
    {200, "POST", VISITS "?dates=dmy&century=2000&timezone=UTC&escapes=none", CSV, VISIT},
    {200, "POST", VISITS "?dry_run=true&dates=mdy&century=1930&timezone=-05:00&escapes=backslash", CSV,
     VISIT},
    {200, "PUT", SCHEMA "?dry_run=true&strict=true", JSON, TEXTS("8")},
    {200, "PUT", SCHEMA "?dry_run=true&table=true&existing=fill&extended=auto", JSON, TEXTS("8")},
    {200, "PUT", SCHEMA "?dry_run=true&table=true&existing=fill&extended=true", JSON, TEXTS("8")},
    {200, "PUT", SCHEMA "?dry_run=true&table=true&existing=fill&extended=false", JSON, TEXTS("8")},
    {200, "PUT", SCHEMA "?dry_run=true&table=true&formats=false", JSON, TEXTS("8")},
    {409, "PUT", SCHEMA "?existing=check", JSON, TEXTS("8")},
    {400, "PUT", SCHEMA, JSON, "{$SPACE\"properties\":{\"n\":{\"maximum\":\"$JSON\"}}}"},
    {201, "PUT", SCHEMA "?existing=check&wait_ms=5", "Content-Type: application/schema+json\r\n",
     TEXTS("20")},
    {200, "PUT", SCHEMA "?existing=keep", JSON, TEXTS("8")},
    GET(200, SCHEMA "?" READ),
    GET(200, SCHEMA "?" STALE),
    GET(200, "/v1/searches?" READ),
    GET(200, "/v1/searches?" STALE),
    GET(200, "/v1/schemas?" READ),
    GET(200, "/v1/schemas?" STALE),
    {201, "PUT", ITEMS "/x", JSON, "{" LARGE ",\"body\":\"$JSON$JSON$JSON$JSON$JSON$JSON end1\"}"},
    {422, "POST", ITEMS, JSON KEY("a"), TOO_HIGH},
    {200, "PATCH", ITEMS "/3", JSON, "{" LARGE "}"},
    {422, "PATCH", ITEMS "/3", JSON, TOO_HIGH},
    {409, "POST", "/v1/transactions", JSON,
     "{\"operations\":[{\"method\":\"put\",\"path\":\"items/y\",\"body\":{" LARGE "}},"
     "{\"method\":\"patch\",\"path\":\"items/4\",\"body\":" TOO_HIGH "}]}"},
    {422, "PATCH", ITEMS "?n:eq=5&limit=1", JSON KEY("b"), TOO_HIGH},
    {422, "PATCH", ITEMS "?n:in=6,7,9&limit=all", JSON, "{" LARGE "}"},
    {200, "POST", ITEMS "?existing=merge", NDJSON,
     "{\"id\":\"2\"," LARGE "}\n{\"id\":\"9\"}\n{\"id\":\"z\"}\n"},
    {200, "POST", ITEMS "?existing=replace", NDJSON, "{\"id\":\"v\",\"n\":9," LARGE "}\n" LINES},
    {412, "PUT", SCHEMA, JSON "If-Match: \"1\"\r\n", "{}"},
    {412, "PUT", SCHEMA, JSON "If-None-Match: *\r\n", "{}"},
    {412, "DELETE", SCHEMA, "If-Match: \"1\"\r\n", NULL},
    {412, "DELETE", SCHEMA, "If-None-Match: *\r\n", NULL},
    {204, "DELETE", SCHEMA "?wait_ms=5", NULL, NULL},
    {0},
};

#define TICKETS "/v1/collections/tickets"

static const struct slice_request serial_ids[] = {
    {201, "PUT", TICKETS "/schema/current?table=true", JSON,
     "{\"properties\":{\"id\":{\"type\":\"integer\",\"x-serial\":true},\"a\":true,\"b\":true}}"},
    {200, "POST", TICKETS "/ids/next?count=2&after=5&wait_ms=5", KEY("a"), NULL},
    {201, "POST", TICKETS, JSON KEY("b"), "{" LARGE "}"},
    {200, "POST", "/v1/transactions", JSON,
     "{\"operations\":[{\"method\":\"post\",\"path\":\"tickets\",\"body\":{" LARGE "}},"
     "{\"method\":\"post\",\"path\":\"tickets\",\"body\":{}}]}"},
    {200, "POST", TICKETS, NDJSON, "{" LARGE "}\n{\"id\":20}\n{}\n"},
    GET(200, TICKETS "?limit=2&after=8"),
    {0},
};

#define KITS "/v1/collections/kits"
#define PARTS "/v1/collections/parts"
#define IN_KIT                                                                                               \
  "{\"$has\":{\"one\":\"kits\",\"by\":\"kit\",\"filter\":{\"name\":{\"gt\":\"!\",\"notContains\":"           \
  "\"nowhere\"}}}}"
static const struct slice_request cascades[] = {
    {200, "POST", KITS, NDJSON MINIMAL, "{\"id\":1}\n{\"id\":2}\n{\"id\":3}\n"},
    {201, "PUT", PARTS "/references/kit?to=kits&on_delete=cascade", NULL, NULL},
    {201, "PUT", PARTS "/references/next?to=parts&on_delete=null", NULL, NULL},
    {200, "POST", PARTS, NDJSON MINIMAL,
     "{\"id\":1," LARGE ",\"kit\":1,\"next\":2}\n{\"id\":2,\"kit\":2,\"next\":3}\n{\"id\":3,\"kit\":3}\n"},
    {409, "PUT", PARTS "/4", JSON KEY("a"), "{" LARGE ",\"kit\":\"none\"}"},
    {409, "DELETE", KITS "?drop=true", NULL, NULL},
    {200, "PATCH", KITS "?id:in=2,3&limit=all&dry_run=true", JSON, "{}"},
    {200, "DELETE", KITS "?id:in=2,3&limit=all&dry_run=true", NULL, NULL},
    {204, "POST", "/v1/transactions", JSON MINIMAL,
     "{\"operations\":[{\"method\":\"patch\",\"path\":\"parts/2\",\"body\":{" LARGE "}},"
     "{\"method\":\"delete\",\"path\":\"kits/3\"}]}"},
    {204, "DELETE", KITS "/2", KEY("b"), NULL},
    GET(200, PARTS),
    {201, "PUT", KITS "/schema/current?strict=true", JSON,
     "{\"properties\":{\"name\":{\"type\":\"string\"}}}"},
    {200, "PUT", KITS "/1", JSON, "{\"name\":\"$JSON\"}"},
    {200, "POST", "/v1/reads", JSON,
     "{\"reads\":[{\"path\":\"parts\",\"filter\":" IN_KIT ",\"guard\":true,\"etag\":\"content\"}]}"},
    {200, "PATCH", PARTS "?limit=5&filter=body", JSON KEY("c"),
     "{\"filter\":" IN_KIT ",\"patch\":{" LARGE "}}"},
    {200, "DELETE", PARTS "?limit=all&filter={\"$not\":" IN_KIT "}", NULL, NULL},
    {200, "DELETE", KITS "?id:eq=1&limit=all&atomic=false", NULL, NULL},
    {0},
};

const struct slice_series slice_series[] = {
    {.requests = node},
    {.requests = lists, .only_reads = true},
    {.requests = changes, .only_reads = true},
    {.requests = documents},
    {.requests = tokens},
    {.requests = changes_by_filter},
    {.requests = indexes, .is_batched = true},
    {.requests = serial_ids, .is_batched = true},
    {.requests = cascades, .is_batched = true},
    {.requests = imports, .is_batched = true},
    {.requests = schemas, .is_batched = true},
    {0},
};
