// An echo service, its callers, and gets from an embedded node. `--package` is the folder of the installed aspen.
'use strict';

const { BODY, measure, options, report, work } = require('./closed_loop.js');

/** @type {typeof import('../../bindings/node/lib/index.js')} */
const aspen = require(options.package);

async function main() {
  if (work === 'serve') {
    const node = await aspen.found({ dir: options.dir, listen: '127.0.0.1:0' });
    await node.serve('bench', { echo: (request) => request });
    report({ target: await node.ticket() });
  } else if (work === 'call') {
    const node = await aspen.connect(options.target);
    await measure(() => node.call('bench.echo', BODY));
  } else {
    const node = await aspen.open(options.dir);
    const key = Buffer.from('key');
    await node.kv.put(key, BODY);
    await measure(async () => (await node.kv.get(key))?.value);
  }
}

void main();
