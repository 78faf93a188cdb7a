// Serves the stock over aspen, or with `--grpc HOST:PORT` over gRPC, until SIGTERM.
import { once } from 'node:events';
import { createServer } from 'node:http2';
import { parseArgs } from 'node:util';
import { connectNodeAdapter } from '@connectrpc/connect-node';
import * as aspen from 'aspen';
import { serve } from 'aspen/connect';
import { routes } from './handlers.mjs';

const { grpc } = parseArgs({ options: { grpc: { type: 'string' } } }).values;
const stopping = once(process, 'SIGTERM');

if (grpc) {
  const { hostname, port } = new URL(`http://${grpc}`);
  const server = createServer(connectNodeAdapter({ routes })).listen(Number(port), hostname);
  server.on('session', (session) => stopping.then(() => session.close()));
  await once(server, 'listening');
  console.log('ready');
  await stopping;
  server.close();
} else {
  const node = await aspen.connect(undefined, { defaults: '0.5' });
  const server = await serve(node, { routes });
  console.log('ready');
  await stopping;
  await server.stop();
  await node.close();
}
