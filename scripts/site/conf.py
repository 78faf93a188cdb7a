"""Sphinx's settings."""

import builtins
import re
from typing import Any

project = html_title = "aspen"
extensions = ["myst_parser", "sphinx.ext.autodoc", "sphinx_copybutton", "sphinx_design"]
myst_enable_extensions = ["colon_fence"]
myst_heading_anchors = 4
smartquotes = False  # it would turn the hyphens of a flag into a dash
highlight_language = "text"
default_role = "literal"
suppress_warnings = ["misc.highlighting_failure"]  # the block then appears with less colour

autodoc_member_order = "bysource"
autodoc_inherit_docstrings = False
python_use_unqualified_type_names = True
toc_object_entries_show_parents = "hide"

html_theme = "furo"
html_static_path = ["manual.css", "ranking.js"]
html_js_files = [("ranking.js", {"defer": "defer"})]
html_css_files = ["manual.css"]
html_copy_source = html_show_copyright = html_show_sphinx = html_use_index = html_domain_indices = False
html_theme_options = {
    "light_css_variables": {f"color-brand-{use}": "#1f6f43" for use in ("primary", "content", "visited")},
    "dark_css_variables": {f"color-brand-{use}": "#6fcf97" for use in ("primary", "content", "visited")},
}


def mark_examples(*event: Any) -> None:
    """An indented paragraph of a docstring is code."""
    lines = event[-1]
    lines[:] = re.sub(r"(?m)^(\S.*\n\n)(?=    )", r"\1.. code-block:: python\n\n", "\n".join(lines)).split("\n")


def skip_bare_field(_app: Any, _kind: str, _name: str, member: object, *_rest: Any) -> bool | None:
    """The signature of a named tuple shows its fields already."""
    return str(member.__doc__).startswith("Alias for field number") or None


def unlink_builtins(_app: Any, tree: Any) -> None:
    """Otherwise the type `bytes` links to some attribute of that name."""
    for node in list(tree.findall(lambda each: each.tagname == "pending_xref")):
        if node["refdomain"] == "py" and hasattr(builtins, node["reftarget"]):
            node.attributes.pop("refspecific", None)


def setup(app: Any) -> None:
    app.connect("autodoc-skip-member", skip_bare_field)
    app.connect("doctree-read", unlink_builtins)
    app.connect("autodoc-process-docstring", mark_examples)
