// With ASPEN_TEST_STORE=NAME, test.sh loads this into every process, and nodes do all that a store can do in that one.
//
// The first node of each network creates it, and plants decoys in the default store. If a test touches one, closing a
// node fails. The package's own code keeps the real node, so that its mistakes are not hidden.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';

import { plantDecoys } from './decoys.mjs';

const STORE = process.env.ASPEN_TEST_STORE;
const ENDED = ['SHUTDOWN', 'UNAVAILABLE', 'DEADLINE_EXCEEDED', 'PERMISSION_DENIED'];

// Not imported: the module for `import` must copy the exports after they are replaced.
const aspen = createRequire(import.meta.url)('aspen');
const { setNodeOf } = createRequire(createRequire(import.meta.url).resolve('aspen'))('./storage/same_store.js');
const planted = new Set();

async function check() {
  for (const changes of planted) {
    const found = await aspen.detached(changes).catch((error) => {
      if (!ENDED.includes(error.code)) throw error;
      planted.delete(changes);  // the test has ended their node or their quorum
      return [];
    });
    if (found.length > 0) planted.delete(changes);
    assert.deepEqual(found, [], 'the default store was used');
  }
}

export async function prepare(node) {
  const created = await node.createStore(STORE).catch((error) => assert.equal(error.code, 'ALREADY_EXISTS'));
  const file = process.argv[1];
  if (created && file?.endsWith('.test.mjs')) {
    planted.add(await plantDecoys(node.store(''), fs.readFileSync(file, 'utf8'), aspen.Daemon));
  }
}

// A test may end a member as soon as another has joined, so the store has to be on the new one by then.
async function spread(node) {
  const wanted = Math.min(3, (await node.status()).members.length);
  const moves = ({ name, nodes, adding }) => name === STORE && (nodes.length < wanted || adding.length > 0);
  while ((await node.placements()).some(moves)) await sleep(50);
}

function routed(node) {
  const store = node.store(STORE);
  let closing;
  const close = () => (closing ??= check().finally(() => node.close()));
  const ticket = (options) => node.ticket(
    options?.allow?.length > 0 && Array.isArray(options.allow)
      ? { ...options, allow: [...options.allow, `kv-read:nothing/@store=${STORE}`] }
      : options);
  const own = { close, ticket, [Symbol.asyncDispose]: close };
  const proxy = new Proxy(Object.create(aspen.Node.prototype), {
    get(_, name) {
      if (Object.hasOwn(own, name)) return own[name];
      const owner = name !== 'name' && name in store ? store : node;
      return typeof owner[name] === 'function' ? owner[name].bind(owner) : owner[name];
    },
  });
  setNodeOf(proxy, node);  // as for any store, so that adapters learn when the node closes
  return proxy;
}

if (STORE) {
  process.env.ASPEN_STORE ??= STORE;  // for Apps and the command
  for (const [name, step] of [['open', prepare], ['found', prepare], ['join', spread], ['connect', () => {}]]) {
    const real = aspen[name];
    aspen[name] = async (...given) => {
      const node = await real(...given);
      await step(node);
      return routed(node);
    };
  }
}
