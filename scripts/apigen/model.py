"""A checked API description, as the targets read it."""

from dataclasses import dataclass

# Each type of a description, and the form in which it crosses the C ABI. Shims know only the forms.
FORMS = {
    "text": "text",
    "path": "text",  # of a local file; made absolute at the call
    "node": "text",  # a node id; empty: none
    "required_node": "text",
    "error_text": "error_text",  # repaired instead of refused, so that a failure is always reported
    "bytes": "bytes",
    "bytes_as_list": "bytes",  # the engine takes a list of one
    "text_list": "text_list",
    "node_list": "text_list",
    "bytes_list": "bytes_list",
    "u32_list": "u32_list",
    "headers": "header_list",
    "bool": "bool",
    "u32": "u32",
    "u64": "u64",
    "i64": "i64",
    "duration": "duration",
    "signed_duration": "duration",  # C passes a negative one on, instead of refusing it
}
INPUT_TYPES = FORMS.keys() - {"node_list"}
OUTPUT_TYPES = FORMS.keys() - {"path", "required_node", "error_text", "bytes_as_list", "bytes_list", "u32_list"}

BINDINGS = ("python", "node", "go")

# How the bindings can present a field other than by its type, and the types that each view fits.
VIEWS = {
    "time": {"i64", "duration"},  # a date; the field counts milliseconds or nanoseconds from the Unix epoch
    "int": {"i64"},  # the language's ordinary integer
    "bigint": {"u64"},  # a member of a record that Node keeps as a bigint
    "clamped": {"u32"},  # Node lowers a value that does not fit, instead of refusing it
    "delay": {"duration"},  # 0 is allowed, and means no delay
    "backoff": {"duration"},  # 0 is allowed, and means the shortest time instead of the default
    "payload": {"bytes"},  # a value that hand-written code decodes, by the record's member `json`
}

# The shapes of operations, and what each adds to an operation's documentation.
SHAPES = {
    "unary": "",
    "paged": "Pass an empty `after` for the first page, then the last name received; an empty page is the end.",
    "stream": "An empty batch is the end of the stream.",
    "inbound": "An empty batch means that the handle is closed.",
    "answer": "Does not wait, and ignores a request that has ended.",
}


@dataclass(frozen=True)
class Constant:
    """A value of an enum, or a limit. `engine` is its C++ name."""

    name: str
    number: int
    doc: str
    engine: str


@dataclass(frozen=True)
class Enum:
    name: str
    doc: str
    engine: str
    values: list[Constant]

    @property
    def numbers(self) -> dict[str, int]:
        """By the names that users write."""
        return {value.name.lower().removeprefix(f"{self.name}_"): value.number for value in self.values}


@dataclass(frozen=True)
class Field:
    """An argument, an option or a member of a record."""

    name: str
    type: str
    doc: str = ""
    enum: Enum | None = None
    limit: Constant | None = None
    only: tuple[str, ...] = ()  # of an option: the operations that use it; empty: as its table says
    alias: str = ""  # its released name in the bindings, without a unit
    public_doc: str = ""  # replaces `doc` in the bindings
    view: str = ""  # one of VIEWS
    nullable: tuple[str, ...] = ()  # the bindings in which None or null stands for its empty value
    choices: tuple[str, ...] = ()  # of a record's text: all its values, for TypeScript
    internal: bool = False  # only the binding's own code sets or reads it, unconverted

    @property
    def public_name(self) -> str:
        name = self.name.removesuffix("_ns")
        return self.alias or (name.removesuffix("_ms") if self.view == "time" else name)

    @property
    def form(self) -> str:
        return "enum" if self.enum else FORMS[self.type]

    def c_names(self, prefix: str = "") -> list[str]:
        """The C variables that hold it: the value, and its length if it has one."""
        name = prefix + self.name
        if self.form.endswith("_list"):
            return [name, f"{name}_count"]
        return [name, f"{name}_size"] if self.form == "bytes" else [name]


TIMEOUT = Field("timeout_ns", "duration", "0: the default")


@dataclass(frozen=True)
class Record:
    name: str
    doc: str
    engine: str
    fields: list[Field]
    public: str = ""  # the name of its generated type in the bindings; empty: it has none
    tuple_size: int = 0  # in Python it is a named tuple of so many fields, and later ones are attributes
    go_alias: str = ""  # its released name in Go, if that differs
    required: int = 0  # in Python it is a dataclass, and the fields after so many have defaults

    @property
    def public_fields(self) -> list[Field]:
        return [field for field in self.fields if not field.internal]

    @property
    def payloads(self) -> list[Field]:
        return [field for field in self.fields if field.view == "payload"]

    @property
    def is_all_public(self) -> bool:
        """Whether a named operation can return the public type, because hand-written code needs no other field."""
        return bool(self.public) and self.public_fields == self.fields


@dataclass(frozen=True)
class Records:
    """A result made of one record or of a list of them."""

    record: Record
    many: bool

    @property
    def name(self) -> str:
        return self.record.name + ("_list" if self.many else "")


@dataclass(frozen=True)
class Handle:
    name: str
    doc: str
    close: str


@dataclass(frozen=True)
class Reply:
    """A result that is plain bytes."""

    name: str = "reply"


Result = Records | Handle | Reply


@dataclass(frozen=True)
class Options:
    """An options struct. `fields` follow struct_size and the timeout."""

    name: str
    fields: list[Field]
    engine: str  # the C++ struct in which the engine takes them; empty: one parameter each
    only: tuple[str, ...] = ()  # the operations that use the fields; empty: all
    cpp_fields: tuple[Field, ...] = ()  # further members in C++, which aspen.hpp reads and the engine does not get
    go_struct: str = ""  # the hand-written Go struct that has the public fields
    converter: bool = False  # Python and Node get a function that converts the public fields ahead of a call

    @property
    def public_fields(self) -> list[Field]:
        return [field for field in self.fields if not field.internal]

    @property
    def c_name(self) -> str:
        return f"aspen_{self.name}_options"


@dataclass(frozen=True)
class Operation:
    name: str
    doc: str
    shape: str
    engine: str
    on: str  # "node" or the name of a handle
    args: list[Field]
    options: Options | None  # None exactly for an answer
    result: Result | None
    errors: list[str]
    read_only: bool
    blocks: bool  # it waits for a condition, so it has no default timeout
    uncounted: bool  # its module bounds it, so the limit of operations in flight does not apply
    essential: bool  # it ends or keeps other work, so that limit never refuses it
    about: str  # its object for the inspector: names of arguments, with separators between them
    submit: str  # the method of capi::ModuleCall that starts it
    finite: str  # a C++ condition: the stream that it opens has an end of its own
    shortcut: str  # a function of capi with the same parameters, which returns true if it has done the call
    default_timeout: str  # a C++ constant; empty: that of all calls
    named: bool  # the bindings get a function that takes its options by name
    unbound: dict[str, str]  # for each binding that lacks it, the reason

    @property
    def waits(self) -> bool:
        return self.shape in ("stream", "inbound")

    @property
    def option_fields(self) -> list[Field]:
        """The fields of its options that it uses."""
        if not self.options:
            return []
        return [each for each in self.options.fields if self.name in (each.only or self.options.only or [self.name])]

    @property
    def inputs(self) -> list[Field]:
        """The arguments and then the options, in the order in which the engine's method takes them."""
        return self.args + self.option_fields


@dataclass(frozen=True)
class Module:
    name: str
    title: str
    doc: str
    engine: str
    includes: list[str]
    limits: list[Constant]
    enums: list[Enum]
    records: list[Record]
    handles: list[Handle]
    options: list[Options]
    operations: list[Operation]
    named: bool  # the default for its operations on a node

    @property
    def constants(self) -> list[Constant]:
        return [value for enum in self.enums for value in enum.values]

    @property
    def readers(self) -> list[Records]:
        """The distinct record results of the operations; each gets a function that reads it."""
        return list({op.result.name: op.result for op in self.operations if isinstance(op.result, Records)}.values())


def named_operations(modules: list[Module], binding: str) -> list[Operation]:
    return [op for module in modules for op in module.operations if op.named and binding not in op.unbound]


def public_records(modules: list[Module]) -> list[Record]:
    return [record for module in modules for record in module.records if record.public]
