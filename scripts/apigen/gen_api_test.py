"""Tests of scripts/gen_api: mistakes in a description are explained, and a description can grow."""

import contextlib
import io
import re
import runpy
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from apigen import (
    c_header,
    c_source,
    coverage,
    cpp_header,
    go_records,
    go_shim,
    layouts,
    node_named,
    node_shim,
    python_named,
    python_shim,
    reference,
)
from apigen.description import load
from apigen.output import ROOT, GeneratorError, with_region

DESCRIPTION = """
title = "Mail"
doc = "Letters."
class = "aspen::mail::Mail"
includes = []

[limits.letters]
number = 1
doc = "letters in an inbox"
engine = "aspen::mail::kLettersMax"

[enums.speed]
doc = "How fast."
engine = "aspen::mail::Speed"
values = [{ name = "slow", number = 0, doc = "by ship" }, { name = "fast", number = 1, doc = "by air" }]

[records.letter]
doc = "A letter."
engine = "aspen::mail::Letter"
fields = [{ name = "body", type = "bytes" }]

[handles.inbox]
doc = "An inbox."
close = "close"

[options.mail]

[operations.inbox_next]
doc = "Waits for letters."
shape = "stream"
on = "inbox"
engine = "next"
args = [{ name = "sender", type = "text" }]
options = "mail"
result = "letter_list"
errors = ["NOT_FOUND"]
"""

# The text to replace, its replacement, and what the error must say.
MISTAKES = [
    ('title = "Mail"', "title = Mail", "mail.toml: Invalid value (at line 2"),
    ("shape =", "shap =", "mail.toml: operations.inbox_next: unknown key 'shap'; expected one of: about, args,"),
    ('doc = "An inbox."', "", "mail.toml: handles.inbox: 'doc' is missing"),
    ('["NOT_FOUND"]', '"NOT_FOUND"', "'errors' must be of type list"),
    ('"NOT_FOUND"', '"LOST"', "unknown error 'LOST'"),
    ('"text"', '"string"', "operations.inbox_next.args[0]: unknown type 'string'"),
    ('"bytes"', '"bytes_list"', "records.letter.fields[0]: unknown type 'bytes_list'"),
    ('"text"', '"duration"', "end in _ns"),
    ('"text"', '"bytes", limit = "weight"', "unknown limit 'weight'"),
    ('{ name = "sender", type = "text" }', '"sender"', "args[0]: must be a table"),
    ('"sender"', '"Sender"', "'Sender' must be snake_case"),
    ('"sender"', '"tag"', "generated code uses the name 'tag'"),
    ('"bytes" }', '"bytes" }, { name = "body_size", type = "u64" }', "'body_size' is used 2 times"),
    ("operations.inbox_next", "operations.inbox_close", "'inbox_close' is used 2 times"),
    ('"letter_list"', '"parcel"', "unknown result 'parcel'; expected one of: bytes, inbox, letter, letter_list"),
    ('"letter_list"', '"letter"', "needs a list of records"),
    ('on = "inbox"', "", "needs a handle in 'on'"),
    ('options = "mail"', "", "'options' is missing"),
    ("[options.mail]", "[options.mail]\n[options.spare]", "options.spare: no operation uses it"),
    ('"stream"', '"paged"', "needs an argument 'after'"),
    ('"stream"', '"answer"', "an answer has no 'options'"),
    ("number = 1", "number = 2", "consecutive numbers"),
    ("A letter.", "Matches a/*/b.", "goes into C comments"),
    ('"bytes"', '"bytes", view = "time"', "the view 'time' does not fit the type 'bytes'"),
    ('"bytes"', '"bytes", nullable = ["go"]', "unknown binding 'go'"),
    ("errors =", 'unbound.go = " "\nerrors =', "operations.inbox_next.unbound: 'go' needs a reason"),
    ("errors =", 'unbound.rust = "None."\nerrors =', "unknown key 'rust'"),
]

WRAPPERS = {
    "python/aspen/mail.py": "_api.inbox_next(inbox)",
    "node/lib/mail.js": "invoke(api.inboxNext, inbox)",
    "go/mail.go": "apiInboxNext(ctx, inbox)",
}


def parse(text):
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory, "mail.toml")
        path.write_bytes(text.encode())
        return load([path])


class GeneratorTest(unittest.TestCase):
    def test_mistakes_are_explained(self):
        for old, new, expected in MISTAKES:
            with self.subTest(expected):
                with self.assertRaises(GeneratorError) as raised:
                    parse(DESCRIPTION.replace(old, new))
                self.assertIn(expected, str(raised.exception))

    def test_a_file_saved_on_windows_reads_the_same(self):
        self.assertEqual(parse("\ufeff" + DESCRIPTION.replace("\n", "\r\n")), parse(DESCRIPTION))

    def test_a_file_without_markers_is_refused(self):
        with self.assertRaisesRegex(GeneratorError, "LICENSE: needs a comment 'BEGIN generated"):
            with_region("LICENSE", "")

    def test_new_options_and_fields_reach_every_target_and_move_nothing(self):
        grown = DESCRIPTION.replace("[options.mail]", '[options.mail]\nfields = [{ name = "haste", type = "speed" }]')
        modules = parse(grown.replace('"bytes" }', '"bytes" }, { name = "postmark", type = "node" }'))
        for target in (c_header, c_source, python_shim, node_shim, go_shim, reference):
            text = "".join(target.files(modules).values())
            self.assertTrue("haste" in text and "postmark" in text, target.__name__)
        old_caller = """
            int32_t (*next)(aspen_inbox_t*, const char*, const aspen_mail_options_t*, aspen_cq_t*, uint64_t,
                            aspen_op_t**) = aspen_inbox_next;
            typedef char timeout_stays[offsetof(aspen_mail_options_t, timeout_ns) == 8 ? 1 : -1];
            typedef char size_stays[offsetof(aspen_letter_t, body_size) == 8 ? 1 : -1];
        """
        command = ["cc", "-xc", "-std=c99", "-pedantic", "-Werror", "-fsyntax-only", "-"]
        for version in (parse(DESCRIPTION), modules):
            subprocess.run(command, input=c_header.files(version)[c_header.PATH] + old_caller, text=True, check=True)

    def test_named_options_and_public_records_have_each_languages_names(self) -> None:
        option = '{ name = "hold_ns", type = "duration", alias = "keep_for" }'
        text = DESCRIPTION.replace("[options.mail]", f'[options.mail]\ngo_struct = "MailOptions"\nfields = [{option}]')
        text = text.replace('"bytes" }]', '"bytes" }, { name = "sent_ms", type = "i64", view = "time" }]')
        text = text.replace("[records.letter]", '[records.letter]\npublic = "Post"\nrequired = 2')
        modules = parse(text + "named = true")
        for target, expected in (
            (python_named, ['to_nanoseconds(keep_for, "keep_for")', "sent: datetime", "-> Call[list[Post]]"]),
            (node_named, ["nanoseconds(keepForMs, 'keepForMs')", "readonly sent: Date;", "result.map(toPost)"]),
            (go_shim, ["given MailOptions", "given.KeepFor"]),
            (go_records, ["type Post struct", "Sent time.Time"]),
        ):
            for part in expected:
                self.assertIn(part, "".join(target.files(modules).values()))

    def test_a_field_that_a_public_record_gains_has_a_default(self) -> None:
        text = DESCRIPTION.replace('"bytes" }]', '"bytes" }, { name = "note", type = "text" }]')
        text = text.replace("[records.letter]", '[records.letter]\npublic = "Post"\nrequired = 1')
        self.assertIn('    body: bytes\n    note: str = ""', "".join(python_named.files(parse(text)).values()))
        with self.assertRaisesRegex(GeneratorError, "'required' or 'tuple_size'"):
            parse(text.replace("required = 1", ""))


class ReleaseTest(unittest.TestCase):
    def test_every_release_has_its_own_namespace(self) -> None:
        for version, name in ("0.5.0", "release_0_5_0"), ("0.5.1", "release_0_5_1"):
            self.assertIn(name, "".join(cpp_header.release_file(f"project(aspen VERSION {version} LANGUAGES C)")))

    def test_all_code_of_the_cpp_headers_is_in_that_namespace(self) -> None:
        inside = re.escape(cpp_header.NAMESPACE)
        for header in sorted((ROOT / "capi/include").rglob("*.hpp")):
            outside = re.sub(rf"(?ms)^{inside} {{$.*?^}}  // {inside}$", "", header.read_text(encoding="utf-8"))
            code = re.sub(r"(?m)^#(.*\\\n)*.*|//.*", "", outside).strip()
            self.assertTrue(not code or header.name == "release_gen.hpp", f"{header.name}: {code[:200]}")


def measure(header: str) -> list[layouts.Layout]:
    with tempfile.TemporaryDirectory() as folder:
        include = shutil.copytree(ROOT / "capi/include", Path(folder, "include"))
        (include / "aspen.h").write_text(header)
        return layouts.measured(include)


class LayoutTest(unittest.TestCase):
    def test_planted_fields_are_found(self) -> None:
        header = (ROOT / c_header.PATH).read_text()
        for struct, after, field, expected in (
            ("aspen_node_options", "uint8_t during_restore;", "uint8_t x;", "after `uint8_t padding_313[7];`"),
            ("aspen_compare", "", "uint64_t x;", None),
            ("aspen_bus_read_options", "uint32_t struct_size;", "uint32_t x;", "options.x lies within an earlier"),
            ("aspen_watch_options", "uint32_t struct_size;", "uint64_t x;", "and must stay so"),
            ("aspen_entry", "", "uint64_t x;", "programs allocate it and it has no struct_size"),
        ):
            with self.subTest(struct):
                start = header.index(f"struct {struct} {{")
                at = header.index(after or f"}} {struct}_t;", start) + len(after)
                found = layouts.problems(measure(header[:at] + field + header[at:]), layouts.recorded())
                self.assertIn(expected, " ".join(found)) if expected else self.assertEqual(found, [])

    def test_the_generator_puts_new_fields_behind_each_recorded_struct(self) -> None:
        earlier: list[layouts.Layout] = []
        fields: list[str] = []
        for index, kind in enumerate(["bool", "bool", "u32", "speed", "text_list", "u32", "u64"]):
            fields.append(f'{{ name = "f{index}", type = "{kind}" }}')
            modules = parse(DESCRIPTION.replace("[options.mail]", f"[options.mail]\nfields = [{', '.join(fields)}]"))
            with mock.patch.object(layouts, "recorded", return_value=earlier):
                current = measure(c_header.files(modules)[c_header.PATH])
            self.assertEqual(layouts.problems(current, earlier), [])
            earlier += (layout for layout in current if layout.struct == "aspen_mail_options")
        self.assertEqual([layout.size for layout in earlier], [24, 32, 40, 48, 64, 72, 80])


def problems(reasons: str, sources: dict[str, str]) -> list[str]:
    with tempfile.TemporaryDirectory() as root:
        for name, text in sources.items():
            path = Path(root, "bindings", name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        return coverage.problems(parse(DESCRIPTION + reasons), Path(root))


class CoverageTest(unittest.TestCase):
    def test_a_missing_operation_needs_a_reason(self) -> None:
        self.assertEqual(problems("", WRAPPERS), [])
        self.assertEqual(problems('unbound.all = "Only for C."', {}), [])
        for path in WRAPPERS:
            binding, sources = path.partition("/")[0], WRAPPERS | {path: ""}
            (problem,) = problems("", sources)
            self.assertIn(f"mail.toml: operations.inbox_next: bindings/{binding} lacks it", problem)
            self.assertEqual(problems(f'unbound.{binding} = "It polls."', sources), [])

    def test_an_outdated_reason_is_refused(self) -> None:
        (problem,) = problems('unbound.go = "It polls."', WRAPPERS)
        self.assertIn("bindings/go uses it", problem)

    def test_comments_tests_and_generated_files_do_not_count(self) -> None:
        sources = {
            "python/aspen/mail.py": '"""_api.inbox_next"""  # _api.inbox_next',
            "node/lib/mail.js": "/** api.inboxNext */ api.inboxNextPage()",
            "go/mail.go": "// apiInboxNext",
            "go/mail_gen.go": "apiInboxNext()",
            "go/mail_test.go": "apiInboxNext()",
        }
        self.assertEqual(len(problems("", sources)), 3)

    def test_the_command_fails_although_no_file_is_stale(self) -> None:
        for arguments in ([], ["--check"]):
            for reasons, status in (("", 1), ('unbound.all = "Only for C."', 0)):
                with (
                    mock.patch("apigen.description.load", return_value=parse(DESCRIPTION + reasons)),
                    mock.patch("apigen.generated.main", return_value=0),
                    mock.patch("sys.argv", ["gen_api", *arguments]),
                    contextlib.redirect_stderr(io.StringIO()) as errors,
                ):
                    self.assertEqual(runpy.run_path(str(ROOT / "scripts/gen_api"))["main"](), status)
                self.assertEqual(errors.getvalue().count("lacks it"), 3 * status)


if __name__ == "__main__":
    unittest.main()
