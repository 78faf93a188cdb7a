"""Makes the source of random actor classes, and of the statements that their methods run."""

import random
from typing import NamedTuple

PRELUDE = """
import enum
from collections import defaultdict
from dataclasses import dataclass, field
from datetime import UTC, date, datetime
from decimal import Decimal
from typing import Annotated, Any, ClassVar, NotRequired
from typing_extensions import TypedDict
from pydantic import AfterValidator, BaseModel, Field, PrivateAttr

SHARED = defaultdict(lambda: {"tea": [1]})

class Color(enum.Enum):
    RED = "red"
    BLUE = "blue"

class Size(TypedDict):
    width: int
    label: NotRequired[str]

@dataclass(frozen=True)
class Point:
    x: int = 0
    marks: list[int] = field(default_factory=list, init=False)

@dataclass(frozen=True)
class Pixel(Point):
    lit: bool = True

@dataclass(slots=True)
class Line:
    count: int = 1
    note: str | None = "new"

    def __post_init__(self):
        assert self.count >= 0

class Part(BaseModel):
    count: int = Field(1, alias="qty", ge=0)
    _uses: int = 0

def nest(depth):
    return [nest(depth - 1)] if depth else []
"""


class Form(NamedTuple):
    """In a statement, X stands for the field and N for a number."""

    hint: str
    default: str
    kept: list[str]
    """Must succeed wherever the field's type is declared."""
    doubtful: list[str]
    """May be refused."""


JSON_FORMS = [
    Form("int", "5", ["X += N", "X = 0", "X = 2**70"], ["X = None", "X = 'five'", "X = True", "X = 0.5", "del X"]),
    Form("float", "1.5", ["X = N / 4", "X = 0.0"], ["X = float('nan')", "X = Decimal(N)"]),
    Form("bool", "True", ["X = False", "X = not X"], ["X = None"]),
    Form("str", "'new'", ["X = ''", "X = 'Tea N'"], ["X = None", "X = chr(0xD800)", "X = date(2030, 1, 1)"]),
    Form("str | None", "'WELCOME'", ["X = None", "X = 'N'"], ["X = b'N'", "del X"]),
    Form("list[int]", "[1]", ["X.append(N)", "X.clear()", "X = [N]"], ["X = None", "X = ['N']", "X = {N}", "del X"]),
    Form("dict[str, list[int]]", "SHARED", ["X.setdefault('tea', []).append(N)", "X.pop('tea', 0)"], ["X = {N: []}"]),
    Form("dict[str, int]", "{'a_b': 1}", ["X['aB'] = N", "X.pop('a_b', 0)", "X = {}"], ["X['c'] = None"]),
    Form("Any", "None", ["X = {'a': [N, None]}", "X = nest(50)"], ["X = nest(300)", "X = Color.RED", "X = Point()"]),
]
TYPED_FORMS = [
    Form("set[int]", "{1}", ["X.add(N)", "X.clear()"], ["X = [N, N]"]),
    Form("dict[str, list[int]]", "defaultdict(list)", ["X['N'].append(N)", "X.clear()"], ["X['a'].append('N')"]),
    Form("tuple[int, str]", "(1, 'a')", ["X = (N, '')"], ["X = (N,)"]),
    Form("dict[int, Decimal]", "{}", ["X[N] = Decimal('N.10')"], ["X['N'] = Decimal(1)"]),
    Form("datetime | None", "None", ["X = datetime(2030, 1, N, tzinfo=UTC)"], ["X = datetime(2030, 1, N)"]),
    Form("Color", "Color.RED", ["X = Color.BLUE"], ["X = 'green'", "X = 'blue'"]),
    Form("str | bytes", "''", ["X = 'N'"], ["X = b'N'"]),
    Form("Size", "{'width': 1}", ["X['label'] = 'N'", "X.pop('label', 0)"], ["X['depth'] = N", "X['label'] = None"]),
    Form("Point", "Point()", ["X.marks.append(N)", "X = Point(N)"], ["X = Pixel()", "X = {'x': N}"]),
    Form("list[Line]", "[Line()]", ["X.append(Line(N))", "X[0].note = None"], ["X[0].count = -N"]),
    Form("Part", "Part()", ["X.count = N", "X._uses += N"], ["X.count = -N", "X._uses = object()"]),
]


def undeletable(form: Form) -> Form:
    """An object in memory has no attribute of its own for a class-level value."""
    return form._replace(doubtful=[one for one in form.doubtful if one != "del X"])


class Field(NamedTuple):
    name: str
    form: Form
    is_typed: bool


class Source:
    """One class, named Actor. `run` executes a statement, and `show` describes the fields."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.style = self.random.choice(["plain", "dataclass", "model"])
        self.is_slotted = self.random.random() < 0.25
        self.fields: list[Field] = []
        self._body: list[str] = []
        self._setup: list[str] = []
        for name in self.random.sample(["item_count", "itemCount", "total", "note", "log"], self.random.randint(1, 4)):
            form = self.random.choice(JSON_FORMS + (TYPED_FORMS if self.style != "plain" else []))
            form = form._replace(default=form.default.replace("SHARED", f"SHARED[{name!r}]"))
            self.fields.append(getattr(self, f"_{self.style}_field")(name, form))

    def _plain_field(self, name: str, form: Form) -> Field:
        name = self.random.choice([name, name, f"_{name}"])
        if self.is_slotted or self.random.random() < 0.5:
            self._setup.append(f"self.{name} = {form.default}")
        else:
            self._body.append(f"{name}{self.random.choice(['', f': {form.hint}'])} = {form.default}")
            form = undeletable(form)
        return Field(name, form, True)

    def _dataclass_field(self, name: str, form: Form) -> Field:
        ways = ["default", "default", "init=False", "compare=False", "late", "refilled"]
        way = self.random.choice(ways + ([] if self.is_slotted else ["undeclared", "class"]))
        way = "default" if "defaultdict" in form.default else way
        if way == "class" and form in JSON_FORMS:
            self._body.append(f"{name} = {form.default}")
            form = undeletable(form)
        elif way in ("undeclared", "class"):
            self._setup.append(f"self.{name} = {'{}' if 'SHARED' in form.default else form.default}")
            return Field(name, form, form in JSON_FORMS)
        elif way == "late":
            self._body.append(f"{name}: {form.hint} = field(init=False)")
            self._setup.append(f"self.{name} = {form.default}")
        else:
            option = way if "=" in way else ""
            self._body.append(f"{name}: {form.hint} = field(default_factory=lambda: {form.default}, {option})")
            if way == "refilled":
                self._setup.append(f"self.{name} = self.{name} or {form.default}")
        return Field(name, form, True)

    def _model_field(self, name: str, form: Form) -> Field:
        factory, hint = f"default_factory=lambda: {form.default}", form.hint
        if self.random.random() < 0.25 and "defaultdict" not in factory:
            self._body.append(f"_{name}: {hint} = PrivateAttr({factory})")
            return Field(f"_{name}", form, not self.is_slotted)
        options = ["", "", f"alias='{name}2'", f"serialization_alias='{name}3'", f"validation_alias='{name}4'"]
        if hint == "int":
            options.append("ge=0")
            hint = self.random.choice([hint, "Annotated[int, AfterValidator(lambda n: n * 2)]"])
            form = form._replace(doubtful=[*form.doubtful, "X = -N"])
        self._body.append(f"{name}: {hint} = Field({factory}, {self.random.choice(options)})")
        return Field(name, form, True)

    def text(self) -> str:
        body = [*self._body, "LIMITS: ClassVar[list[int]] = [1]"]
        if self.style == "plain":
            head, setup = "class Actor:", "__init__"
            body += [f"__slots__ = {[one.name for one in self.fields]}"] * self.is_slotted
        elif self.style == "dataclass":
            head, setup = f"@dataclass(slots={self.is_slotted})\nclass Actor:", "__post_init__"
        else:
            head, setup = f"class Actor(BaseModel, extra={'forbid' if self.is_slotted else 'ignore'!r}):", ""
        if self._setup:
            body.append(f"def {setup}(self): {'; '.join(self._setup)}")
        body.append("def run(self, statement: str) -> None: exec(statement, globals(), {'self': self})")
        body.append(f"def show(self) -> str: return show(self, {[one.name for one in self.fields]})")
        return "\n    ".join([head, *body])

    def statement(self) -> tuple[Field, str, bool]:
        """The field, the statement, and whether it must be kept."""
        field = self.random.choice(self.fields)
        is_kept = self.random.random() < 0.75
        text = self.random.choice(field.form.kept if is_kept else field.form.doubtful)
        text = text.replace("None", "none").replace("N", str(self.random.randint(1, 9))).replace("none", "None")
        return field, text.replace("X", f"self.{field.name}"), is_kept and field.is_typed
