// Calls each method over aspen, or with `--grpc HOST:PORT` over gRPC.
import { parseArgs } from 'node:util';
import { Code, ConnectError, createClient } from '@connectrpc/connect';
import { createGrpcTransport } from '@connectrpc/connect-node';
import * as aspen from 'aspen';
import { createTransport } from 'aspen/connect';
import { Stock } from './stock_pb.mjs';

const { grpc } = parseArgs({ options: { grpc: { type: 'string' } } }).values;
const node = grpc ? undefined : await aspen.connect(undefined, { defaults: '0.5' });
const stock = createClient(Stock, node ? createTransport(node, { target: Stock.typeName }) : createGrpcTransport({ baseUrl: `http://${grpc}` }));

/** @type {<T>(...messages: T[]) => AsyncIterable<T>} */
async function* streamOf(...messages) {
  yield* messages;
}

const tea = await stock.get({ name: 'tea' });
console.log(`${tea.name}: ${tea.count}`);

const names = [];
for await (const level of stock.list({ name: 'tea' })) names.push(level.name);
console.log(names.join(' '));

const total = await stock.deliver(streamOf({ name: 'spoon', count: 2n }, { name: 'spoon', count: 5n }));
console.log(`delivered ${total.count}`);

for await (const level of stock.check(streamOf({ name: 'cup' }))) console.log(`${level.name}: ${level.count}`);

try {
  await stock.get({ name: 'milk' });
} catch (error) {
  if (!(error instanceof ConnectError) || error.code !== Code.NotFound) throw error;
  console.log(`NOT_FOUND: ${error.rawMessage}`);
}
await node?.close();
