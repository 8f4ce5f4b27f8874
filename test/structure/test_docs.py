"""The test of docs.py: it must pass what is documented, and find what is not.

Each case writes the few files that docs.py reads, with one route, one parameter and one problem, and changes one of them.
"""

import json
import pathlib
import tempfile
import unittest

import docs

ROUTES = """#define PATH_ITEMS "/items"
#define PATH_ITEM PATH_ITEMS "/{id}"
#define LIST_PARAMETERS paging_parameters
    {PATH_ITEMS, HTTP_GET_, BY_READER, NEED_READ, items_get, TAKES(LIST_PARAMETERS),
     .produces = MEDIA_JSON},
    {PATH_ITEM, HTTP_PUT_, BY_WRITER, NEED_WRITE, item_put, .body_types = TYPE_JSON},
    {PATH_ITEM "/lid", HTTP_GET_, BY_ANY, NEED_NOTHING, lid_get, .produces = MEDIA_JSON},
"""
PARAMETERS = 'const struct parameter paging_parameters[] = {\n    {"limit", .read = read_limit},\n    {0},\n};\n'
PROBLEMS = '  X(NOT_FOUND, 404, "not_found", "There is nothing") \\\n'
FAULTS = '  X(HEADER, 400, "malformed_request", "A header is wrong.")\n'
CLIENTS = '      408, "request_timeout",\n'
PAGE = """| status | code | | |
|---|---|---|---|
| 400 | `malformed_request` | | |
| 404, 408 | `not_found` | | |
"""
HELP = """  --fast
      Hurry. Environment: CORACLE_FAST.

  --level low|high
      The level. Default:
      10, which is low. Environment: CORACLE_LEVEL.

  --help
      Print this text.
"""
OPTIONS = "| `--fast` | | Hurry. |\n| `--level low\\|high` | `10` | The level. |\n"


def operation(*parameters):
    return {"parameters": [{"name": name, "in": "query"} for name in parameters], "responses": {"401": {}}}


class Docs(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.source = pathlib.Path(folder.name)
        self.write("src/service/endpoints/routes.c", ROUTES)
        self.write("src/web/api/parameters.c", PARAMETERS)
        self.write("src/web/api/problem.h", PROBLEMS)
        self.write("src/web/http/fault.h", FAULTS)
        self.write("src/web/connections/connections.c", CLIENTS)
        self.page = PAGE.replace("| 404, 408 | `not_found`", "| 404 | `not_found` | | |\n| 408 | `request_timeout`")
        self.document = {
            "info": {"description": "`not_found`, `malformed_request` or `request_timeout`"},
            "paths": {
                "/items": {"get": operation("limit")},
                "/items/{id}": {"put": operation()},
                "/items/{id}/lid": {"get": {"responses": {}}},
            },
            "components": {"schemas": {"ProblemCode": {"enum": ["not_found", "malformed_request", "request_timeout"]}}},
        }

    def write(self, name, text):
        path = self.source / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    def expect(self, *expected):
        self.write("docs/reference/errors.md", self.page)
        self.write("src/service/endpoints/openapi.json", json.dumps(self.document))
        self.assertEqual(sorted(docs.check(self.source)), sorted(expected))

    def test_what_is_documented_passes(self):
        self.expect()

    def test_a_route_that_is_not_there(self):
        del self.document["paths"]["/items/{id}"]["put"]
        del self.document["paths"]["/items"]
        self.expect(
            "openapi.json: lacks GET /items",
            "openapi.json: lacks PUT /items/{id}",
        )

    def test_a_route_too_much(self):
        self.document["paths"]["/items/{id}"]["patch"] = operation()
        self.document["paths"]["/metrics"] = {"get": operation()}
        self.expect(
            "openapi.json: has GET /metrics, which is no route",
            "openapi.json: has PATCH /items/{id}, which is no route",
        )

    def test_a_right_that_is_not_told(self):
        for path, method in (("/items", "get"), ("/items/{id}", "put")):
            del self.document["paths"][path][method]["responses"]["401"]
        self.expect(
            "openapi.json: GET /items needs a right, and is never 401",
            "openapi.json: PUT /items/{id} needs a right, and is never 401",
        )

    def test_parameters(self):
        self.document["paths"]["/items"]["get"] = operation()
        self.document["paths"]["/items/{id}"]["put"] = operation("limit")
        self.expect(
            "openapi.json: GET /items lacks the parameter: limit",
            "openapi.json: PUT /items/{id} has a parameter too much: limit",
        )

    def test_parameters_of_the_path_and_by_reference(self):
        self.document["components"]["parameters"] = {"Limit": {"name": "limit", "in": "query"}}
        self.document["paths"]["/items"]["get"]["parameters"] = [{"$ref": "#/components/parameters/Limit"}]
        self.expect()

    def test_parameters_that_the_client_names(self):
        free = {"name": "where", "in": "query"}
        self.document["paths"]["/items"]["get"]["parameters"].append(free)
        self.expect()

    def test_a_problem_that_is_nowhere(self):
        self.write("src/web/api/problem.h", PROBLEMS + '  X(BUSY, 503, "busy", "Too much")\n')
        self.expect(
            "docs/reference/errors.md: the table of problems lacks 503 busy",
            "openapi.json: ProblemCode lacks busy",
            "openapi.json: no response says when it is busy",
        )

    def test_a_status_that_is_another_one(self):
        self.page = PAGE
        self.expect(
            "docs/reference/errors.md: the table of problems has 408 not_found",
            "docs/reference/errors.md: the table of problems lacks 408 request_timeout",
        )

    def test_options(self):
        def found(old, new):
            found = docs.check_options(HELP, OPTIONS.replace(old, new))
            return [line.removeprefix("docs/reference/options.md: ") for line in found]

        self.assertEqual(found("", ""), [])
        self.assertEqual(found("--fast", "--slow"), ["the table of options lacks --fast", "the table of options has --slow"])
        for wrong in ("1", ""):
            self.assertEqual(found("10", wrong), [f"the default of --level low|high is not '{wrong}' but '10, which is low'"])


if __name__ == "__main__":
    unittest.main()
