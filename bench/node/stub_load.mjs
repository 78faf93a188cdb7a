// Calls examples/grpc's Get through the same stubs over aspen, or over Connect's gRPC with TLS.
//
//   stub_load.mjs serve|run aspen|grpc --address HOST:PORT --cert FILE --key FILE --seconds S --concurrency N
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createSecureServer } from 'node:http2';
import { parseArgs } from 'node:util';
import { createClient } from '@connectrpc/connect';
import { connectNodeAdapter, createGrpcTransport } from '@connectrpc/connect-node';
import * as aspen from 'aspen';
import { createTransport, serve } from 'aspen/connect';
import { routes } from '../../examples/grpc/node/handlers.mjs';
import { Stock } from '../../examples/grpc/node/stock_pb.mjs';

const TEXT = /** @type {const} */ ({ type: 'string', default: '' });
const { values: options, positionals: [role, protocol] } = parseArgs({
  allowPositionals: true,
  options: { address: TEXT, cert: TEXT, key: TEXT, seconds: TEXT, concurrency: TEXT },
});
const baseUrl = `https://${options.address}`;

async function listen() {
  const { hostname, port } = new URL(baseUrl);
  const credentials = { cert: readFileSync(options.cert), key: readFileSync(options.key) };
  await once(createSecureServer(credentials, connectNodeAdapter({ routes })).listen(Number(port), hostname), 'listening');
}

/**
 * The calls per second of `--concurrency` callers in `--seconds`.
 * @param {import('@connectrpc/connect').Client<typeof Stock>} stock
 */
async function measure(stock) {
  const start = performance.now();
  const end = start + Number(options.seconds) * 1000;
  let calls = 0;
  await Promise.all(Array.from({ length: Number(options.concurrency) }, async () => {
    for (; performance.now() < end; calls++) {
      if ((await stock.get({ name: 'tea' })).count !== 3n) throw new Error('the result is wrong');
    }
  }));
  return calls / ((performance.now() - start) / 1000);
}

const node = protocol === 'aspen' ? await aspen.connect() : undefined;
if (role === 'serve') {
  await (node ? serve(node, { routes }) : listen());
  console.log(JSON.stringify({ ready: true }));
  await once(process.stdin.resume(), 'end');
} else {
  const stock = createClient(Stock, node
    ? createTransport(node)
    : createGrpcTransport({ baseUrl, nodeOptions: { ca: readFileSync(options.cert), servername: 'localhost' } }));
  await measure(stock);  // warms the JIT compiler up
  console.log(JSON.stringify({ calls_per_second: await measure(stock) }));
}
await node?.close();
process.exit();
