"""Tests structure.py: it must report planted violations, and pass a tree that has none.

Each case writes a small tree, compiles it, and compares the reported violations.
"""

import graphlib
import json
import os
import pathlib
import subprocess
import tempfile
import unittest

import structure

CC = os.environ.get("CC", "cc")
FOLDERS = {
    folder.split("/")[-1]: folder
    for folder in """base data/store cluster/raft cluster/replica web/http web/api service/tables service/writes
        server/node server/net tools/cmd tools/declare tools/loader tools/requests""".split()
}


class Structure(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.source = pathlib.Path(folder.name).resolve() / "tree"
        self.build = self.source / "build"
        for name in ("include/coracle", "src/tools/cmd/undo", "test/unit", "cmake", "build/include/coracle", "system"):
            (self.source / name).mkdir(parents=True)
        for library in structure.LIBRARIES:
            self.write(f"system/{library}", "")
        self.write("include/coracle/raft.h", "#include <stdint.h>\n")
        self.write("build/include/coracle/version.h", "")
        self.write("src/base/list.h", "#include <stddef.h>\n")
        self.write("src/tools/cmd/main.c", '#include "net/serve.h"\n#include "coracle/version.h"\n')
        self.write("src/server/net/serve.h", '#include "node/node.h"\n')
        self.write("src/server/net/serve.c", '#include "net/serve.h"\n#include <uv.h>\n')
        self.write("src/server/node/node.h", '#include "api/api.h"\n#include "coracle/raft.h"\n')
        self.write("src/web/api/api.h", '#include "replica/replica.h"\n#include "http/request.h"\n')
        self.write("src/web/http/request.h", '#include "base/list.h"\n')
        self.write("src/cluster/replica/replica.h", '#include "store/store.h"\n#include "coracle/raft.h"\n')
        self.write("src/data/store/store.h", '#include "base/list.h"\n')
        self.link(base="", raft="", http="base", store="base", replica="store raft", api="replica http")
        self.link(node="api raft", net="node", cmd="net")

    def link(self, **uses):
        for module, used in uses.items():
            names = "".join(f"\n  Coracle::{name}" for name in used.split())
            text = f"target_link_libraries(x PUBLIC{names}) # not Coracle::raft\n"
            self.write(f"src/{FOLDERS[module]}/CMakeLists.txt", text)

    def write(self, name, text):
        path = self.source / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    def violations(self, flags="-DNDEBUG -UNDEBUG", left_out=()):
        """Compiles every .c file except those left out, and returns the violations in the tree."""
        folders = ["include", "build/include", "src", *(f"src/{layer}" for layer in structure.LAYERS)]
        includes = " ".join(f"-I{self.source}/{folder}" for folder in folders) + f" -isystem {self.source}/system"
        sources = [str(p) for p in self.source.rglob("*.c") if p.name not in left_out]
        commands = []
        for number, file in enumerate(sources):
            command = f"{CC} {flags} {includes} -o {number}.o -c {file}"
            subprocess.run(command.split(), cwd=self.build, check=True)
            commands.append({"directory": str(self.build), "file": file, "command": command})
        (self.build / "compile_commands.json").write_text(json.dumps(commands))
        return list(structure.check(self.source, self.build))

    def expect(self, *expected, **how):
        self.assertEqual(sorted(self.violations(**how)), sorted(expected))

    def test_a_good_tree_passes(self):
        self.expect()

    def test_raft_has_only_its_public_header(self):
        self.write("src/cluster/replica/replica.c", '#include "store/store.h"\n#include "raft/log.h"\n')
        self.write("src/cluster/raft/log.h", "")
        self.expect('src/cluster/replica/replica.c:2: replica/ must not include "raft/log.h", which is private')

    def test_a_module_that_is_not_linked(self):
        self.write("src/data/store/store.c", '#include "coracle/raft.h"\n')
        self.write("src/server/node/node.c", '#include "coracle/raft.h"\n')
        self.expect('src/data/store/store.c:1: store/ includes "coracle/raft.h", but does not link Coracle::raft')

    def test_an_upward_include_within_the_service(self):
        self.write("src/service/writes/writer.h", '#include "tables/names.h"\n')
        self.write("src/service/tables/names.h", "")
        self.link(tables="", writes="tables")
        self.expect()
        self.write("src/service/tables/names.h", '#include "writes/writer.h"\n')
        self.expect('src/service/tables/names.h:1: tables/ includes "writes/writer.h", but does not link Coracle::writes')
        self.write("src/service/writes/writer.h", "")
        self.link(tables="writes", writes="")
        self.expect("src/service/tables/: must not use service/writes/, which is above it")

    def test_the_state_of_a_scan(self):
        self.link(writes="")
        for folder in ("web/api", "service/writes"):
            self.write(f"src/{folder}/page.c", "/* scan->plan */\n")
        self.expect(*(f"src/{folder}/page.c:1: reads a scan's state; add it to struct scan_report"
                      for folder in ("web/api", "service/writes")))

    def test_a_private_header(self):
        self.write("src/server/node/internal.h", "")
        self.write("src/server/node/node.c", '#include "node/internal.h"\n')
        self.write("src/server/net/loop.c", '#include "node/internal.h"\n')
        self.expect('src/server/net/loop.c:1: net/ must not include "node/internal.h", which is private')

    def test_a_call_through_a_header_that_a_neighbour_brings_along(self):
        self.write("src/web/http/request.h", "int request(void);\n")
        self.write("src/web/http/request.c", '#include "http/request.h"\nint request(void) { return 1; }\n')
        self.write("src/web/api/api.c", '#include "api/api.h"\nint api(void); int api(void) { return request(); }\n')
        self.expect()
        self.write("src/server/net/loop.c", '#include "node/node.h"\nint loop(void); int loop(void) { return request(); }\n')
        self.expect("net/ calls request(), but does not link Coracle::http")

    def test_modules_that_use_each_other_in_a_circle(self):
        self.link(base="store")
        with self.assertRaises(graphlib.CycleError):
            self.violations()

    def test_files_of_api_that_call_each_other_in_a_circle(self):
        def write_call(folder, caller, called):
            self.write(f"src/{folder}/{caller}.c", f"int {called}(void); int {caller}(void) {{ return {called}(); }}\n")

        write_call("web/api", "a", "b")
        write_call("web/api", "b", "c")
        write_call("web/http", "x", "y")  # http is not in ORDERED_MODULES
        write_call("web/http", "y", "x")
        self.expect()
        write_call("web/api", "c", "a")
        self.expect("api/ has a circle: a.c calls b() of b.c, b.c calls c() of c.c, c.c calls a() of a.c")

    def test_folders_of_cmd_that_call_each_other_in_a_circle(self):
        def write_call(folder, caller, called):
            self.write(f"src/tools/cmd/{folder}{caller}.c", f"int {called}(void); int {caller}(void) {{ return {called}(); }}\n")

        write_call("undo/", "a", "b")
        write_call("import/", "b", "c")
        write_call("", "c", "missing")
        write_call("undo/", "x", "missing")
        write_call("import/", "y", "z")  # the files of one folder may call each other
        write_call("import/", "z", "y")
        self.expect()
        write_call("", "c", "x")  # no function is recursive, but undo/ now depends on itself
        self.expect("cmd/ has a circle: c.c calls x() of undo/x.c, import/b.c calls c() of c.c, undo/a.c calls b() of import/b.c")

    def test_folders_of_cmd_that_include_each_other_in_a_circle(self):
        self.write("src/tools/cmd/undo/a.h", '#include "cmd/import/b.h"\n')
        self.write("src/tools/cmd/import/b.h", "")
        self.expect()
        self.write("src/tools/cmd/import/c.h", '#include "cmd/undo/a.h"\n')
        self.expect("cmd/ has a circle: import/c.h includes undo/a.h, undo/a.h includes import/b.h")

    def test_files_of_undo_that_use_each_other_in_a_circle(self):
        self.write("src/tools/cmd/undo/a.h", '#include "cmd/undo/b.h"\n')
        self.write("src/tools/cmd/undo/b.c", '#include "cmd/undo/a.h"\n')
        self.write("src/tools/cmd/undo/b.h", "")
        self.expect("cmd/undo/ has a circle: a.h includes b.h, b.c includes a.h")

    def test_a_second_reader_of_the_options_of_a_mistake(self):
        for name in ("mistake", "plan"):
            self.write(f"src/tools/cmd/undo/{name}.h", "#define TO(options) options->mistake.to\n")
        self.expect("src/tools/cmd/undo/plan.h reads an option that chooses the mistake; ask struct mistake instead")

    def test_a_library_of_the_commands_that_includes_a_command(self):
        libraries = ("declare", "loader", "requests")
        self.link(cmd="net declare loader requests", **dict.fromkeys(libraries, ""))
        for module in libraries:
            self.write(f"src/tools/{module}/a.h", '#include "cmd/commands.h"\n')
        self.expect(*(f'src/tools/{module}/a.h:1: {module}/ includes "cmd/commands.h", but does not link Coracle::cmd'
                      for module in libraries))
        self.link(loader="cmd")  # linking it is no way out
        with self.assertRaises(graphlib.CycleError):
            self.violations()

    def test_a_module_of_a_higher_layer(self):
        self.link(store="base raft")
        self.expect("src/data/store/: must not use cluster/raft/, which is in a higher layer")

    def test_a_header_named_without_its_module(self):
        self.write("src/data/store/store.c", '#include "store.h"\n')
        self.expect('src/data/store/store.c:1: "store.h" is neither MODULE/FILE.h nor a public header')

    def test_a_public_header_depends_on_no_module(self):
        self.write("include/coracle/raft.h", '#include "base/list.h"\n')
        self.expect('include/coracle/raft.h:1: public/ includes "base/list.h", but does not link Coracle::base')

    def test_a_library_outside_its_module(self):
        self.write("src/data/store/store.c", "#include <uv.h>\n")
        self.write("src/tools/cmd/status.c", "#include <jansson.h>\n")
        self.expect("src/data/store/store.c:1: store/ must not include <uv.h>: only net may")

    def test_file_access_in_a_pure_module(self):
        self.write("src/base/file.h", '#include <stdio.h>\nstatic void *load(void) { return fopen("a", "r"); }\n')
        self.write("src/data/store/store.c", '#include "base/file.h"\nvoid *store(void) { return load(); }\n')
        for name in ("web/http/file.c", "server/net/file.c"):
            self.write(f"src/{name}", '#include <fcntl.h>\nint file(int flags) { return open("a", flags); }\n')
        self.expect(
            "src/data/store/store.c:1: store/ is pure, but fopen() uses a file",
            "src/web/http/file.c:1: http/ is pure, but open() uses a file",
            flags="-O2 -D_FORTIFY_SOURCE=2 -D_FILE_OFFSET_BITS=64",
        )

    def test_a_source_that_nobody_builds(self):
        self.write("src/data/store/left_over.c", "")
        self.expect("src/data/store/left_over.c:1: no target compiles this file", left_out=["left_over.c"])

    def test_a_build_without_asserts(self):
        files = ("tools/cmd/main.c", "server/net/serve.c")
        self.expect(*(f"src/{file}:1: compiled without asserts" for file in files), flags="-DNDEBUG")

    def test_a_long_file(self):
        self.write("src/data/store/store.c", "\n" * structure.FILE_LINES_MAX)
        self.expect()
        self.write("src/data/store/store.c", "\n" * (structure.FILE_LINES_MAX + 1))
        self.expect("src/data/store/store.c:1001: 1001 lines, at most 1000")

    def test_a_path_of_one_machine(self):
        home = "/".join(["", "home", "ann", "coracle"])  # put together here so that this file names none
        self.write("docs/notes.md", f"see https://example.org/home/ and ~/.config\nrun {home}/coracle\n{self.source}\n")
        self.expect("docs/notes.md:2: a path of one machine", "docs/notes.md:3: a path of one machine")

    def test_a_users_log_in_a_clone_may_name_its_path(self):
        self.write("docs/notes.md", f"{self.source}\n")
        for words in (["init", "--quiet"], ["add", "docs"]):
            subprocess.run(["git", "-C", self.source, *words], check=True, capture_output=True)
        self.write("nohup.out", f"{self.source}\n")
        self.expect("docs/notes.md:1: a path of one machine")

    def test_a_worktree_of_git_is_as_good_as_a_clone(self):
        place = "/".join(["", "home", "ann", "coracle"])
        self.write(".git", f"gitdir: {place}/.git/worktrees/mine\n")
        self.expect()


if __name__ == "__main__":
    unittest.main()
