"""A checked API description, as the targets read it."""

from dataclasses import dataclass

# Each type of a description, and the form in which it crosses the C ABI. Shims know only the forms.
FORMS = {
    "text": "text",
    "node": "text",  # a node id; empty: none
    "required_node": "text",
    "error_text": "error_text",  # repaired instead of refused, so that a failure is always reported
    "bytes": "bytes",
    "bytes_as_list": "bytes",  # the engine takes a list of one
    "text_list": "text_list",
    "node_list": "text_list",
    "bytes_list": "bytes_list",
    "headers": "header_list",
    "bool": "bool",
    "u32": "u32",
    "u64": "u64",
    "i64": "i64",
    "duration": "duration",
}
INPUT_TYPES = FORMS.keys() - {"node_list"}
OUTPUT_TYPES = FORMS.keys() - {"required_node", "error_text", "bytes_as_list", "bytes_list"}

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


@dataclass(frozen=True)
class Field:
    """An argument, an option or a member of a record."""

    name: str
    type: str
    doc: str = ""
    enum: Enum | None = None
    limit: Constant | None = None
    only: tuple[str, ...] = ()  # of an option: the operations that use it; empty: as its table says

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
    shortcut: str  # a function of capi with the same parameters, which returns true if it has done the call
    default_timeout: str  # a C++ constant; empty: that of all calls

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

    @property
    def constants(self) -> list[Constant]:
        return [value for enum in self.enums for value in enum.values]

    @property
    def readers(self) -> list[Records]:
        """The distinct record results of the operations; each gets a function that reads it."""
        return list({op.result.name: op.result for op in self.operations if isinstance(op.result, Records)}.values())
