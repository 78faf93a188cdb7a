"""Extends the random actor classes with hooks, caches, properties and transient fields."""

import random

from actor_classes import JSON_FORMS, PRELUDE, TYPED_FORMS, Field, Form, Source, undeletable

IMPORTS = PRELUDE + "import functools, threading, aspen, attrs\nfrom pydantic import model_validator\n"
HEADS = {
    "plain": "class Actor:",
    "dataclass": "@dataclass(slots=SLOTS)\nclass Actor:",
    "attrs": "@attrs.define(slots=SLOTS)\nclass Actor:",
    "model": "class Actor(BaseModel, extra='forbid' if SLOTS else 'ignore'):",
}
SETUP_HOOKS = {
    "plain": "__init__(self)",
    "dataclass": "__post_init__(self)",
    "attrs": "__attrs_post_init__(self)",
    "model": "model_post_init(self, context)",
}
NUMBER = Form("int", "5", ["X += N", "X *= 2"], ["X = None"])


class DeclaredSource(Source):
    """`faults` are the attributes for which the class, or each call, may be refused."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.style = self.random.choice(list(HEADS))
        self.is_slotted = self.style != "plain" and self.random.random() < 0.25
        self.fields, self._body, self._setup = [], [], []
        self.faults: list[str] = []
        self._on_load: list[str] = []
        self._after_run: list[str] = []
        self._shown: list[str] = []
        for name in self.random.sample(["item_count", "itemCount", "total", "note", "log"], self.random.randint(1, 3)):
            form = self.random.choice(JSON_FORMS + TYPED_FORMS)
            self._declare(name, form._replace(default=form.default.replace("SHARED", f"SHARED[{name!r}]")))
        for add in self._hook, self._property, self._transient:
            if self.random.random() < 0.5:
                add()
        if self.random.random() < 0.2:
            self._fault()

    def _declare(self, name: str, form: Form) -> None:
        factory = f"lambda: {form.default}"
        if self.style == "model":
            self.fields.append(self._model_field(name, form)._replace(is_typed=True))
            return
        if self.style != "attrs" and "defaultdict" not in factory and self.random.random() < 0.3:
            self._body.append(f"{name}: {form.hint}" + " = field(init=False)" * (self.style == "dataclass"))
            self._setup.append(f"self.{name} = {form.default}")
        elif self.style == "plain":
            self._body.append(f"{name}: {form.hint} = {form.default}")
            form = undeletable(form)
        elif self.style == "attrs":
            self._body.append(f"{name}: {form.hint} = attrs.Factory({factory})")
        else:
            self._body.append(f"{name}: {form.hint} = field(default_factory={factory})")
        self.fields.append(Field(name, form, True))

    def _number(self, name: str) -> None:
        self._body.append(f"{name}: int = 5")
        self.fields.append(Field(name, NUMBER, True))

    def _hook(self) -> None:
        source = self.random.choice(["hours", "time", "today", "sample"])
        self._number(source)
        self._number("cost")
        value = self.random.choice(["self.S * 10", "self.S", "int(self.S)", "min(self.cost, 6)", "self.cost + 1", "0"])
        self._setup.append(f"self.cost = {value.replace('S', source)}")

    def _property(self) -> None:
        self._number("cents")
        self._body += ["@property", "def price(self): return self.cents and self.cents * 2"]
        self._body += ["@price.setter", "def price(self, value): self.cents = value // 2"]
        self.fields.append(Field("price", Form("int", "", ["X = N", "X += N"], ["X = -N"]), True))

    def _transient(self) -> None:
        name = self.random.choice(["index", "_index"])
        self._body.append(f"{name}: dict[str, Any] = aspen.transient(dict)")
        self._body.append("_lock: Any = aspen.transient(threading.Lock)")
        rebuild = f"with self._lock: self.{name}['first'] = getattr(self, {self.fields[0].name!r}, None)"
        self._on_load.append(rebuild)
        self._after_run.append(rebuild)
        self._shown.append(name)

    def _fault(self) -> None:
        self._number("base")
        fault = self.random.choice(["cached_property", "cache", "memo", "undeclared", "shared", "on_load"])
        if fault in ("memo", "undeclared", "shared") and (self.is_slotted or self.style == "model"):
            fault = "on_load"
        if fault == "on_load":
            self._on_load.append("self.base += 1")
            self.faults.append("base")
            return
        self.faults.append("extra")
        self._shown.append("extra")
        if fault == "cached_property" and self.style != "attrs" and not self.is_slotted:
            self._body += ["@functools.cached_property", "def extra(self): return self.base"]
        elif fault in ("cached_property", "cache"):
            self._body += ["@property", "@functools.cache", "def extra(self): return self.base"]
            self._body.append("def __hash__(self): return id(self)")
        elif fault == "memo":
            self._after_run.append("self.extra = getattr(self, 'extra', self.base)")
        elif fault == "undeclared":
            self._setup.append("self.extra = 0")
            self._after_run.append("self.extra += 1")
        else:
            self._body.append("extra = []")
            self._after_run.append("self.extra.append(1)")

    def text(self) -> str:
        def method(head: str, lines: list[str]) -> list[str]:
            return [f"def {head}:", *(f"    {line}" for line in lines)] if lines else []

        run = ["exec(statement, globals(), {'self': self})", *self._after_run]
        body = [*self._body, "LIMITS: ClassVar[list[int]] = [1]"]
        body += method(SETUP_HOOKS[self.style], self._setup) + method("on_load(self)", self._on_load)
        body += method("run(self, statement: str) -> None", run)
        body += method("show(self) -> str", [f"return show(self, {[one.name for one in self.fields] + self._shown})"])
        return "\n    ".join([HEADS[self.style].replace("SLOTS", str(self.is_slotted)), *body])
