"""The test of links.py: it must pass links that resolve, and find those that do not. Each case writes a few pages."""

import pathlib
import tempfile
import unittest

import links


def faults(readme, others=None, to_index="\n[index](docs/README.md)"):
    with tempfile.TemporaryDirectory() as folder:
        source = pathlib.Path(folder).resolve()
        for name, text in {"README.md": readme + to_index, "docs/README.md": "", **(others or {})}.items():
            (source / name).parent.mkdir(parents=True, exist_ok=True)
            (source / name).write_text(text)
        return list(links.check(source))


class Links(unittest.TestCase):
    def test_good_links(self):
        readme = "# Top\n[a](docs/a.md#the-etag-at-last) [again](docs/a.md#x-1) [b](docs/) [c](https://a.example/#b)"
        page = "## The `ETag`, at [last](../README.md#top)\n## X\n## X\n[here](#x) ![a picture](a%20b.svg)"
        others = {"docs/README.md": "[a](a.md)", "docs/a.md": f"[index](README.md)\n{page}", "docs/a b.svg": ""}
        self.assertEqual(faults(readme, others), [])

    def test_missing_files(self):
        for link in ("[a](x)", "![a](x)", '[a](x "title")', "[a]: x", '<img src="x">', "[`a`](x)"):
            with self.subTest(link):
                self.assertEqual(faults(f"```\ncode\n```\n{link}\n"), ["README.md:4: x: no such file"])

    def test_a_link_out_of_the_project(self):
        self.assertEqual(faults("[a](..)"), ["README.md:1: ..: no such file"])

    def test_a_comment_in_code_is_no_heading(self):
        self.assertEqual(faults("[a](#x)\n```sh\n# x\n```\n"), ["README.md:1: #x: no such heading"])

    def test_code_has_no_links(self):
        self.assertEqual(faults("`f[0](x)`\n```c\nf[0](x);\n```\n<!-- [a](x) -->"), [])

    def test_pages_that_only_link_to_each_other(self):
        found = faults("", {"test/a.md": "[b](b.md)", "test/b.md": "[a](a.md)"})
        self.assertEqual(found, [f"test/{name}.md:1: no links lead here from README.md" for name in "ab"])

    def test_only_pages_of_tests_may_be_missing_from_the_index(self):
        others = {"docs/README.md": "[a](../a.md)", "a.md": "[b](b.md) [c](test/c.md)", "b.md": "", "test/c.md": ""}
        self.assertEqual(faults("[b](b.md)", others), ["b.md:1: the index, docs/README.md, does not link to this page"])

    def test_the_readme_links_to_the_index(self):
        found = faults("[a](a.md)", {"a.md": "[index](docs/README.md)", "docs/README.md": "[a](../a.md)"}, to_index="")
        self.assertEqual(found, ["README.md:1: no link to the index, docs/README.md"])

    def test_pages_of_the_manual_link_back(self):
        others = {
            "docs/README.md": "[a](more/a.md) [b](more/b.md)",
            "docs/more/a.md": "[index](../README.md)",
            "docs/more/b.md": "[not the index](../../README.md)",
        }
        self.assertEqual(faults("", others), ["docs/more/b.md:1: no link back to the index, docs/README.md"])

    def test_pages_that_the_source_names(self):
        for text, fault in [
            ('/* docs/a.md#old-disks, or a.md, "Old disks". */', None),
            ('"see /usr/share/doc/coracle/docs/a.md."', None),
            (r'"see \"Old disks\" in a.md"', None),
            ("/* docs/b.md */", "docs/b.md: no such file"),
            ('"see b.md."', "b.md: no such file"),
            ("/* docs/a.md#new */", "docs/a.md#new: no such heading"),
            ('/* a.md, "New disks" */', "a.md#new-disks: no such heading"),
            ('"see \\"New "\n  "disks\\" in "  \\\n  "a.md"', "a.md#new-disks: no such heading"),
        ]:
            others = {"docs/README.md": "[a](a.md)", "docs/a.md": "[index](README.md)\n## Old disks", "src/a.c": text}
            with self.subTest(text):
                self.assertEqual(faults("", others), [f"src/a.c: {fault}"] if fault else [])


if __name__ == "__main__":
    unittest.main()
