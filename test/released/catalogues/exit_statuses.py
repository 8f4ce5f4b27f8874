"""Each cause of an exit status, with each command that can meet it, and the spellings of arguments."""

from dataclasses import replace

from catalogues.notation import Steps, cases, reset, send, shell
from generators.commands import BUILD_PATHS, LOCAL
from generators.shop import NDJSON

SCHEMA = {"properties": {"n": {"type": "number"}, "u": True, "v": True}}
DECLARATIONS = [send("PUT", "c/indexes/u?unique=true"), send("PUT", "c/schema/current?strict=true", SCHEMA)]
RESET = reset(send("POST", "c?existing=replace", '{"id":"a","n":5,"u":1}\n{"id":"b","n":5,"u":2}\n', NDJSON))
BODIES = cases('{"n":"x"}  {"no":1}  {"u":2}  {"id":"b"}  {"id":true}  {"n":1,"n":2}  5  {')
PATCHES = cases("""
    [{"op":"increment","path":"/n","value":1,"max":5}]  [{"op":"increment","path":"/n","value":-1,"min":5}]
    [{"op":"increment","path":"/u","value":9,"max":10}]  [{"op":"test","path":"/n","value":6}]  [{"op":"no"}]  []
    [{"op":"remove","path":"/v"}]  [{"op":"include","path":"/n","value":1}]  {"$set":{"n":1}}  {"v.w":1}  {"no":null}
""")
ARGUMENTS = cases("""
    get c no  get no a  get c  get c ''  get c a b  get 'a b' a  delete c no  patch c no {}  put c a {} --if-missing
    put c a {} --if-revision 1  put c no {} --if-revision 1  patch c a {} --if-revision 1  delete c a --if-revision 1
    delete c no --if-revision 1  put c a {} --if-revision 0  put c a {} --if-missing --if-revision 1  put e -- -1 {}
    put e 'a/b?c#%' {}  put e .. {}  put e 007 '{"v": 1.50}'  put c a {} --expires-in 0  put c a {} --expires-in 3650d
    put c a {} --expires-in 3651d  put c a {} --expires-in=200000000ms  put c a {} --expires-in 200000s
    put c a {} --expires-in 1w  put c a {} --expires-in keep  get c a --output x  get c a --timeout x  list no  count no
    list c no:eq=1  count c n:no=1  list c n=5  list c '{'  list c --limit 0  list c --limit -1  list c --limit 1001
    list c --sort no  list c --match a  list e 'id:eq=a/b?c#%'  list c u:eq:or=1 u:eq:or=2  list c --group n --avg u
    list c --sum n --output text  export no  export c no:eq=1  export c --sort n  export c --format x
    export c --file no/file  export c --file out  export c --file out  export no --file out --overwrite
    export c n:eq=0 --file out --overwrite  export no --file out --overwrite --allow-empty  drop no --yes  drop c
    delete c --where n:eq=0 --yes  delete c --where n:eq=0  delete c --where v:ne= --yes  delete c --where {} --yes
    delete c a --where n:eq=5 --yes  delete c a --dry-run  index add c n --unique  index add c no  index remove c n
    index remove c --ranked  index add c v --ranked --language no  index list no  schema no  schema no --remove
    schema no --propose  schema c --set no.json  token remove no --yes  token renew no  token add t  token add t --may x
    restore no.ndjson  backup no/file  lock job  lock job -- ./no  lock job -- /  lock job -- sh -c 'kill $$'
    lock job --seconds 0 -- true  help no  undo  resize 0 --yes  lead no  declarations diff no.json  csv no.csv
""")
SILENT_JOBS = cases(f"""
    delete c a  delete children x  put c b {{}}  patch c a {{}}  delete c --where n:eq=1 --yes  drop children --yes
    undo children --to @start --delete-new --yes{LOCAL}  undo --change @revision(children/x) --yes{LOCAL}
    history{LOCAL}  upgrade  status  backup all --overwrite  export c --file c.csv --overwrite
""")
NEED_PERMISSION = cases("""
    get c a  put c a {}  add c {}  patch c a {}  delete c a  list c  count c  export c  drop c --yes  index add c n
    schema c  delete c --where n:eq=5 --yes  backup all  token list  lock job -- true  declarations dump
""")


def commands() -> Steps:
    yield from DECLARATIONS
    lines = [f"{start} '{body}'" for start in ("add c", "put c a") for body in BODIES]
    for start in ("patch c a", "patch c --where n:eq=5 --yes"):
        lines += [f"{start} '{body}'" for body in BODIES + PATCHES]
    for line in lines + ARGUMENTS:
        yield from (RESET, replace(shell(f"coracle {line}"), polled_paths=BUILD_PATHS))
    for variable in ["CORACLE_OUTPUT=text", "CORACLE_OUTPUT=", "CORACLE_TIMEOUT=x", "CORACLE_LIMIT=1"]:
        yield shell(f"{variable} coracle list c")
    yield shell("coracle put e large", '{"v":"' + " " * 2**20 + '"}')
    yield shell("coracle put c a", f'{{"u":{list(range(10, 139))}}}')

    for schema in cases('{  {"type":"no"}  {"required":["w"]}  {"properties":{"v":true,"w":{"default":1}}}'):
        for options in ["--table", "--table --dry-run"]:
            yield shell(f"coracle schema e --set - --output json {options}", schema)
    for file in cases("""
        {  {"c":{}}  {"c":{"no":1}}  {"c":{"indexes":{"n":{"unique":true}}}}  {"e":{"schema":{"required":["w"]}}}
        {"e":{"table":true,"schema":{"properties":{"v":true,"w":{"default":1}}}}}
    """):
        for verb in ["diff", "apply"]:
            step = shell(f"cat >file; coracle declarations {verb} file", f'{{"collections":{file}}}')
            yield replace(step, compared="status", polled_paths=BUILD_PATHS)

    for line in cases("get c a  put c a {}  list c  export c  drop c --yes  index list  schema c"):
        yield shell(f"coracle {line} --node @down --timeout 100ms")


def silence() -> Steps:
    """Jobs of cron discard the text for people, and send a mail if standard error has any."""
    yield send("PUT", "children/references/parent?to=c&on_delete=cascade")
    for line in SILENT_JOBS:
        yield send("PUT", "c/a", {"n": 1})
        yield send("PUT", "children/x", {"parent": "a"})
        yield shell(f"coracle {line} --output text >/dev/null")


def closed_node() -> Steps:
    """The program's token has no permission for the collection c."""
    yield from (shell(f"coracle {line}") for line in NEED_PERMISSION)
    yield from (shell(f"CORACLE_TOKEN= coracle {line}") for line in NEED_PERMISSION[::2])
    for path in cases("c  c?access_token=x  /  /livez  /readyz  /metrics  /client.js  /v1/cluster  /v1/changes"):
        yield replace(send("GET", path, headers={"Authorization": "Bearer unknown"}), compared="status")
