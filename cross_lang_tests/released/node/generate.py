"""Writes a Node program of actor classes and workflows, which are composed from the traits in traits.toml."""

import json
import random
import tomllib
from pathlib import Path

TRAITS = tomllib.loads(Path(__file__).with_name("traits.toml").read_text())

DRIVER = """
const cases = [];

const actor = (name, traits, define) => cases.push([name, traits, async (node) => {
  await node.actors.register(name, define());
  const results = [];
  for (const [n, id] of ['ada', 'ada', 'bob', 'ada'].entries()) {
    results.push(await node.actors.call(name, id, 'run', [n]));
  }
  return results;
}]);

const workflow = (name, traits, strict, define) => cases.push([name, traits, async (node) => {
  const worker = await node.jobs.workflow(name, define(node), { strict });
  try {
    const job = await node.jobs.submit(name, null, { attemptsMax: 2, backoffMs: 1 });
    for (const end = Date.now() + 60_000; ;) {
      try {
        return await job.result({ timeoutMs: 250 });
      } catch (error) {
        if (error.code !== 'DEADLINE_EXCEEDED' || Date.now() > end) throw error;
      }
      const { error } = await job.info();
      if (error && !error.includes('Error: once')) throw new Error(error);  // a pause, and not the trait `retry`
    }
  } finally {
    worker.close();
  }
}]);

require('aspen').open(process.argv[2]).then(async (node) => {
  await node.jobs.worker('echo', (payload) => payload, { concurrency: 16 });
  const pending = cases.values();
  await Promise.all(Array.from({ length: 32 }, async () => {
    for (const [name, traits, run] of pending) {
      const outcome = await run(node).then((result) => ({ result }), (error) => ({ error: String(error) }));
      console.log(JSON.stringify({ case: name, traits, ...outcome }));
    }
  }));
  await node.close();
});
"""


def parts(group: str, traits: list[str], part: str, form: str = "{}") -> str:
    """That part of each trait, with a name of its own in place of `@`."""
    texts = (TRAITS[group][trait].get(part, "").replace("@", f"f{index}") for index, trait in enumerate(traits))
    return "\n".join(form.format(text) for text in texts if text)


def actor(name: str, traits: list[str]) -> str:
    schema = parts("actors", traits, "schema", "{},")
    return f"""actor('{name}', {json.dumps(traits)}, () => {{
  {parts("actors", traits, "outside")}
  return class {{
    static schema = {f"{{ {schema} }}" if schema else "undefined"};
    {parts("actors", traits, "member")}
    constructor() {{ {parts("actors", traits, "construct")} }}
    run(n) {{ return [{parts("actors", traits, "run", "show((() => {{ {} }})()),")}]; }}
  }};
}});"""


def workflow(name: str, traits: list[str], strict: bool) -> str:
    return f"""workflow('{name}', {json.dumps(traits)}, {json.dumps(strict)}, (node) => {{
  {parts("workflows", traits, "outside")}
  return async (_, flow) => {{
    const seen = [{parts("workflows", traits, "run", "show(await (async () => {{ {} }})()),")}];
    const first = await flow.step('first', () => seen);
    await flow.sleep(5);
    return [first, seen];
  }};
}});"""


def write(folder: Path, seed: int, count: int) -> None:
    chance = random.Random(seed)
    actors, workflows = list(TRAITS["actors"]), list(TRAITS["workflows"])
    cases = [actor(trait, [trait]) for trait in actors]
    for mode in "strict", "lenient":
        cases += [workflow(f"{trait}-{mode}", [trait], mode == "strict") for trait in workflows]
    for number in range(count // 2):
        cases.append(actor(f"actor-{number}", chance.sample(actors, chance.randint(2, 3))))
        cases.append(workflow(f"flow-{number}", chance.sample(workflows, chance.randint(2, 3)), chance.random() < 0.7))
    (folder / "main.js").write_text("\n".join(["'use strict';", TRAITS["prelude"], DRIVER, *cases]))
