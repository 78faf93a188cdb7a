"""Writes a Go program whose actor types and workflows are composed from the traits in traits.toml."""

import json
import random
import tomllib
from pathlib import Path

HERE = Path(__file__).parent
TRAITS_MAX = 3  # of one case
Traits = dict[str, dict[str, str]]


def code(traits: Traits, part: str) -> str:
    return "\n".join(trait.get(part, "") for trait in traits.values())


def actor(name: str, traits: Traits) -> str:
    return f"""
type {name} struct {{
{code(traits, "fields")}
}}

func (a *{name}) Change(_ context.Context, n int) (seen []string, _ error) {{
see := func(values ...any) {{ seen = append(seen, fmt.Sprint(values...)) }}
{code(traits, "change")}
return seen, nil
}}

func init() {{
{code(traits, "shared")}
addActor("{name}", `{json.dumps(list(traits))}`, func() any {{
a := &{name}{{}}
{code(traits, "create")}
return a
}})
}}
"""


def workflow(name: str, traits: Traits, policy: str) -> str:
    return f"""
func init() {{
addWorkflow("{name}", `{json.dumps([*traits, policy])}`, aspen.{policy}, func(r *run) {{
{code(traits, "run")}
}})
}}
"""


def choose(traits: Traits, chance: random.Random, count: int) -> list[Traits]:
    """Each trait alone, and then `count` mixtures."""
    mixtures = [dict(chance.sample(list(traits.items()), chance.randint(2, TRAITS_MAX))) for _ in range(count)]
    return [{name: trait} for name, trait in traits.items()] + mixtures


def write(folder: Path, seed: int, count: int) -> None:
    table, chance = tomllib.loads((HERE / "traits.toml").read_text()), random.Random(seed)
    parts = [(HERE / "runner.go.in").read_text(), code(table["actors"], "types"), code(table["workflows"], "types")]
    for number, traits in enumerate(choose(table["actors"], chance, count // 2)):
        parts.append(actor(f"actor{number}", traits))
    for number, traits in enumerate(choose(table["workflows"], chance, count // 4)):
        parts += [workflow(f"flow{number}{policy}", traits, policy) for policy in ("PauseOnChange", "RunOnChange")]
    (folder / "main.go").write_text("\n".join(parts))
