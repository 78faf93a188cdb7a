// Helpers for the tests of the mesh and its modules.
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';

import * as aspen from 'aspen';
import { closing, embedded, network, rejects } from './help.mjs';

export async function client(t, ticket, options) {
  return closing(t, await aspen.connect(ticket, { listen: '127.0.0.1:0', ...options }));
}

// A member and a client of it.
export async function pair(t) {
  const { nodes, ticket } = await network(t, 1);
  return [nodes[0], await client(t, ticket)];
}

// Runs `body(a, b)` with one embedded node in both roles, and with two nodes.
export function everywhere(name, body) {
  test(`${name} (embedded)`, async (t) => {
    const node = await embedded(t);
    await body(node, node);
  });
  test(`${name} (network)`, async (t) => body(...await pair(t)));
}

export const fixture = (name) => JSON.parse(fs.readFileSync(path.join(process.env.ASPEN_FIXTURES, `${name}.json`)));

// A null `code` expects success.
export const outcome = (promise, code) => (code === null ? promise : rejects(promise, { code }));

export const forever = () => new Promise(() => {});

export async function collect(iterable, items = []) {
  for await (const item of iterable) items.push(item);
  return items;
}

export class Counter extends aspen.Daemon {
  total = 0;

  async process({ data }) {
    const total = this.total + JSON.parse(data);
    await new Promise(setImmediate);  // overlapping events would lose an update
    this.total = total;
    return String(total);
  }

  snapshot() {
    return String(this.total);
  }

  restore(state) {
    this.total = Number(state);
  }
}
