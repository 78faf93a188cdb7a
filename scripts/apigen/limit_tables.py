"""The modules' limits as fields of Go's LimitTable and of the type of `limits` in Node.js."""

from .model import Module
from .output import NOTICE, camel, pascal, text_of


def go_source(docs: dict[str, str]) -> str:
    fields = {name: pascal(name).replace("Rpc", "RPC").replace("Ttl", "TTL") for name in docs}
    width = max(map(len, fields.values()))
    return text_of([
        f'// {NOTICE}\n\npackage aspen\n\n// #include <aspen.h>\nimport "C"\n',
        "// ModuleLimits is the part of LimitTable that is not about the store.\ntype ModuleLimits struct {",
        *(f"\t{field:<{width}} uint64 // {docs[name]}" for name, field in fields.items()),
        "}\n\nfunc moduleLimits() (limits ModuleLimits) {",
        *(f"\tlimits.{fields[name]} = uint64(C.aspen_limit_get(C.ASPEN_LIMIT_{name.upper()}))" for name in docs),
        "\treturn limits\n}",
    ])


def node_types(docs: dict[str, str]) -> str:
    fields = (f"  /** {doc} */\n  readonly {camel(name)}: number;" for name, doc in docs.items())
    return text_of([f"// {NOTICE}\n\nexport interface ModuleLimits {{", *fields, "}"])


def files(modules: list[Module]) -> dict[str, str]:
    docs = {limit.name.lower().removeprefix("limit_"): limit.doc for module in modules for limit in module.limits}
    return {
        "bindings/go/limits_gen.go": go_source(docs),
        "bindings/node/lib/generated/limits_gen.d.ts": node_types(docs),
    }
