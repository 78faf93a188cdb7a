"""No example or broken link escapes scripts/check_docs."""

import tempfile
import unittest
from pathlib import Path

from manual.doc_pages import blocks_without_release, broken_links, broken_tables, missing_devices, missing_line
from manual.doc_pages import snippets
from manual.doc_tutorial import follow

class PagesTest(unittest.TestCase):
    def test_output_belongs_to_the_snippets_of_its_section(self):
        page = "```sh\na\n```\n## Next\n```go\n    b\n```\n```c\nc\n```\n```text\nout\n```\n"
        found = [(each.line, each.language, each.code, each.output) for each in snippets(page)]
        self.assertEqual(found, [(1, "sh", "a\n", None), (5, "go", "    b\n", "out\n"), (8, "c", "c\n", "out\n")])

    def test_a_server_belongs_to_the_next_snippet_and_has_its_own_output(self):
        page = "<!-- runs beside the next -->\n```js\na\n```\n```text\nup\n```\n```go\nb\n```\n```text\nout\n```\n"
        [client] = snippets(page)
        self.assertEqual((client.code, client.output), ("b\n", "out\n"))
        self.assertEqual((client.server.code, client.server.output), ("a\n", "up\n"))

    def test_only_make_commands_are_skipped(self):
        found = snippets("    make test\n    aspen status\n```\nx\n```\n")
        self.assertEqual([(each.line, each.language) for each in found], [(2, ""), (3, "")])

    def test_an_excerpt_has_the_lines_of_its_file_in_order(self):
        [excerpt] = snippets("<!-- from: a/b.py -->\n```python\none\n\nthree\n```\n")
        self.assertEqual(excerpt.source, "a/b.py")
        self.assertEqual(missing_line(excerpt.code, "  one\ntwo\n  three\n"), "")
        self.assertEqual(missing_line(excerpt.code, "three\none\n"), "three")

    def test_each_node_of_an_example_names_the_release(self):
        for code, lines in [
            ('aspen.connect(defaults="0.5")', []),
            ("aspen.connect()", [1]),
            ("new aspen.App({ defaults: '0.4' })", [1]),
            ('aspen.App{Defaults: "0.5"}\naspen.ConnectWith(ctx, "", options)', [1]),
            ('options.defaults = "0.5";\naspen_node_open(&options, NULL, 0, &op);', []),
            ("aspen::open(dir)", [1]),
        ]:
            self.assertEqual(list(blocks_without_release(f"```any\n{code}\n```\n", "0.5")), lines, code)
        page = "Call `aspen.connect()`.\n\n    aspen node --dir a\n\nOr:\n\n    aspen node --defaults 0.5\n"
        self.assertEqual(list(blocks_without_release(page, "0.5")), [3])

    def test_only_a_missing_device_skips_a_page(self):
        page = "<!-- needs: /dev/null -->\n<!-- needs: /dev/absent -->\n<!-- needs: /absent -->\n"
        self.assertEqual(missing_devices(page), ["/dev/absent"])

    def test_missing_files_and_headings(self):
        with tempfile.TemporaryDirectory() as folder:
            page = Path(folder, "a.md")
            page.write_text("# C and C++\n[a](a.md#c-and-c) [b](#go) [`c`](b.md) [d](https://example.org) `e[0](f)`")
            self.assertEqual(list(broken_links(page)), ["#go", "b.md"])

    def test_tables_without_a_header_or_with_a_short_row(self):
        with tempfile.TemporaryDirectory() as folder:
            page = Path(folder, "a.md")
            page.write_text("| a |\n|---|\n| \\| |\n\n| b |\n| c |\n\n| d | e |\n|---|---|\n| f |\n")
            self.assertEqual(list(broken_tables(page)), ["| b |", "| d | e |"])

    def test_a_tutorial_fails_unless_each_step_does_what_it_says(self):
        start = "```python\n# f\na\n```\n```diff\n# f\n-a\n+b\n```\n"
        start += "<details><summary>Node</summary>\n```sh\nfalse\n```\n</details>\n"
        for commands, claim, passes in (
            ("tail -1 f", "```text\nb\n```", True),
            ("tail -1 f", "```text\na\n```", False),
            ("false; true", "", False),
            ("echo no; false", "<!-- fails: no -->", True),
            ("echo no", "<!-- fails: no -->", False),
            ("false", "<!-- fails: no -->", False),
        ):
            with self.subTest(commands), tempfile.TemporaryDirectory() as folder:
                problem = follow(f"{start}```sh\n{commands}\n```\n{claim}\n", "Python", Path(folder), Path(folder))
                self.assertEqual(not problem, passes, problem)


if __name__ == "__main__":
    unittest.main()
