// A service with one method of each shape, and two ways to connect a client to it.
import { once } from 'node:events';
import { createServer } from 'node:http2';
import test from 'node:test';

import { create, createFileRegistry } from '@bufbuild/protobuf';
import { FileDescriptorProtoSchema, file_google_protobuf_wrappers as wrappers } from '@bufbuild/protobuf/wkt';
import { createClient } from '@connectrpc/connect';
import { Http2SessionManager, connectNodeAdapter, createGrpcTransport } from '@connectrpc/connect-node';
import { createTransport, serve } from 'aspen/connect';
import { closing, embedded } from './help.mjs';
import { collect } from './peers.mjs';

const TEXT = { inputType: '.google.protobuf.StringValue', outputType: '.google.protobuf.StringValue' };
const file = create(FileDescriptorProtoSchema, {
  name: 'echo.proto', package: 'test', syntax: 'proto3', dependency: [wrappers.proto.name],
  service: [{
    name: 'Echo',
    method: [
      { name: 'Unary', ...TEXT },
      { name: 'Stream', ...TEXT, serverStreaming: true },
      { name: 'Upload', ...TEXT, clientStreaming: true },
      { name: 'Duplex', ...TEXT, clientStreaming: true, serverStreaming: true },
    ],
  }],
});

export const Echo = createFileRegistry(file, () => wrappers).getService('test.Echo');
export const SHAPES = ['unary', 'stream', 'upload', 'duplex'];

export async function* streamOf(...values) {
  for (const value of values) yield { value };
}

// Routes in which every method replies with `answer(text of the first request, context)`.
export const answering = (answer) => (router) => {
  const first = async (requests) => (await requests[Symbol.asyncIterator]().next()).value;
  const unary = async ({ value }, context) => ({ value: await answer(value, context) });
  router.service(Echo, {
    unary,
    upload: async (requests, context) => unary(await first(requests), context),
    async *stream(request, context) {
      yield await unary(request, context);
    },
    async *duplex(requests, context) {
      yield await unary(await first(requests), context);
    },
  });
};

// Sends one text in a call of that shape, and gives the reply's texts, joined.
export async function ask(client, shape, value, options) {
  const reply = client[shape](shape === 'unary' || shape === 'stream' ? { value } : streamOf(value), options);
  const messages = shape === 'unary' || shape === 'upload' ? [await reply] : await collect(reply);
  return messages.map((message) => message.value).join();
}

export async function overAspen(t, serverOptions, clientOptions) {
  const node = await embedded(t, { defaults: '0.4' });
  const server = await serve(node, serverOptions);
  return { node, server, client: createClient(Echo, createTransport(node, clientOptions)) };
}

async function overGrpc(t, serverOptions, clientOptions) {
  const server = createServer(connectNodeAdapter(serverOptions)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const baseUrl = `http://127.0.0.1:${server.address().port}`;
  const sessionManager = new Http2SessionManager(baseUrl);
  server.on('session', (session) => closing(t, { close: () => session.destroy() }));
  closing(t, { close: () => (server.close(), sessionManager.abort()) });
  return { client: createClient(Echo, createGrpcTransport({ baseUrl, sessionManager, ...clientOptions })) };
}

// Runs `body(connect)` over gRPC and over aspen. `connect(serverOptions, clientOptions)` gives a client.
export function onBoth(name, body) {
  for (const [transport, start] of [['gRPC', overGrpc], ['aspen', overAspen]]) {
    test(`${name} (${transport})`, (t) => body(async (...options) => (await start(t, ...options)).client));
  }
}
