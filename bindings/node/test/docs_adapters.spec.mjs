// automerge-repo's own acceptance tests, from its package. docs_repo.test.mjs runs this file with vitest.
import * as aspen from 'aspen';
import { AspenPeerAdapter, AspenStorageAdapter } from 'aspen/automerge';

import { importInstalled } from './automerge.mjs';

const helpers = '@automerge/automerge-repo/dist/helpers/tests';
const { runNetworkAdapterTests } = await importInstalled(`${helpers}/network-adapter-tests.js`);
const { runStorageAdapterTests } = await importInstalled(`${helpers}/storage-adapter-tests.js`);
await importInstalled('@automerge/automerge-repo/dist/entrypoints/fullfat.js');

const nodes = await Promise.all([0, 1, 2].map(() => aspen.connect()));
let count = 0;

runStorageAdapterTests(async () => ({ adapter: new AspenStorageAdapter(nodes[0], { prefix: `${count++}/` }) }));
runNetworkAdapterTests(async () => {
  const prefix = `${count++}/`;
  const adapters = nodes.map((node) => new AspenPeerAdapter(node, { prefix }));
  // The tests assume that all Repos connect within 50 ms, so none looks for a document before the others are there.
  const own = adapters.map((adapter) => adapter.whenReady());
  const together = async () => {
    await Promise.race(own);
    await Promise.all(own.filter((_, index) => adapters[index].peerId));
  };
  for (const adapter of adapters) adapter.whenReady = together;
  return { adapters, teardown: () => adapters.forEach((adapter) => adapter.disconnect()) };
});
