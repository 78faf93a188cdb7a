// gRPC's interop service and cases on aspen/connect: `interop.mjs serve|run --generated DIR`, where DIR has schema.bin.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { createFileRegistry, fromBinary } from '@bufbuild/protobuf';
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import { Code, ConnectError, createClient, encodeBinaryHeader } from '@connectrpc/connect';
import * as aspen from 'aspen';
import { createTransport, serve } from 'aspen/connect';

/** @import { ConnectRouter, HandlerContext } from '@connectrpc/connect' */

const ECHO_HEADER = 'x-grpc-test-echo-initial';
const ECHO_TRAILER = 'x-grpc-test-echo-trailing-bin';
const REQUEST_SIZES = [27182, 8, 1828, 45904];
const REPLY_SIZES = [31415, 9, 2653, 58979];
const [LARGE_REQUEST, LARGE_REPLY] = [271828, 314159];

const { values: { generated }, positionals: [role] } =
  parseArgs({ allowPositionals: true, options: { generated: { type: 'string' } } });
const schema = createFileRegistry(fromBinary(FileDescriptorSetSchema, readFileSync(`${generated}/schema.bin`)));

/** @type {(name: string) => any} a descriptor that is loaded at run time has no static type */
const service = (name) => schema.getService(`grpc.testing.${name}`);
/** @param {number} size */
const sized = (size) => ({ payload: { body: new Uint8Array(size) } });
/** @param {number[]} sizes */
const asking = (...sizes) => ({ responseParameters: sizes.map((size) => ({ size })) });

/** @param {HandlerContext} context */
function echoMetadata({ requestHeader, responseHeader, responseTrailer }) {
  const [header, trailer] = [requestHeader.get(ECHO_HEADER), requestHeader.get(ECHO_TRAILER)];
  if (header !== null) responseHeader.set(ECHO_HEADER, header);
  if (trailer !== null) responseTrailer.set(ECHO_TRAILER, trailer);
}

/** @param {any} request */
function echoStatus({ responseStatus }) {
  if (responseStatus?.code) throw new ConnectError(responseStatus.message, responseStatus.code);
}

/** @type {(request: any, context: HandlerContext) => AsyncGenerator<object>} */
async function* streamingOutputCall(request, { signal }) {
  echoStatus(request);
  for (const { size, intervalUs } of request.responseParameters) {
    if (intervalUs > 0) await sleep(intervalUs / 1000, undefined, { signal });
    yield sized(size);
  }
}

/** @type {Record<string, (request: any, context: HandlerContext) => any>} */
const implementation = {
  emptyCall: () => ({}),
  unaryCall(request, context) {
    echoMetadata(context);
    echoStatus(request);
    return sized(request.responseSize);
  },
  streamingOutputCall,
  async streamingInputCall(requests) {
    let aggregatedPayloadSize = 0;
    for await (const { payload } of requests) aggregatedPayloadSize += payload?.body.length ?? 0;
    return { aggregatedPayloadSize };
  },
  async *fullDuplexCall(requests, context) {
    echoMetadata(context);
    for await (const request of requests) yield* streamingOutputCall(request, context);
  },
};

/** @param {object[]} messages */
async function* streamOf(...messages) {
  yield* messages;
}

/** @param {object[]} messages a request that stays open after these */
async function* unfinished(...messages) {
  yield* messages;
  await new Promise(() => {});
}

/** @param {AsyncIterable<any>} replies */
async function sizesOf(replies) {
  const sizes = [];
  for await (const { payload } of replies) sizes.push(payload.body.length);
  return sizes;
}

/** @type {(client: any, absent: any) => Record<string, () => Promise<unknown>>} */
const cases = (client, absent) => ({
  empty_unary: async () => assert.equal((await client.emptyCall({})).$typeName, 'grpc.testing.Empty'),
  async large_unary() {
    const { payload } = await client.unaryCall({ responseSize: LARGE_REPLY, ...sized(LARGE_REQUEST) });
    assert.deepEqual(payload.body, new Uint8Array(LARGE_REPLY));
  },
  async client_streaming() {
    const reply = await client.streamingInputCall(streamOf(...REQUEST_SIZES.map(sized)));
    assert.equal(reply.aggregatedPayloadSize, REQUEST_SIZES.reduce((a, b) => a + b));
  },
  server_streaming: async () => assert.deepEqual(await sizesOf(client.streamingOutputCall(asking(...REPLY_SIZES))), REPLY_SIZES),
  async ping_pong() {
    const [turns, sizes] = [new EventTarget(), /** @type {number[]} */ ([])];
    async function* requests() {
      for (const [turn, size] of REQUEST_SIZES.entries()) {
        yield { ...asking(REPLY_SIZES[turn]), ...sized(size) };
        if (sizes.length === turn) await once(turns, 'reply');
      }
    }
    for await (const { payload } of client.fullDuplexCall(requests())) {
      sizes.push(payload.body.length);
      turns.dispatchEvent(new Event('reply'));
    }
    assert.deepEqual(sizes, REPLY_SIZES);
  },
  empty_stream: async () => assert.deepEqual(await sizesOf(client.fullDuplexCall(streamOf())), []),
  timeout_on_sleeping_server: () => assert.rejects(
    sizesOf(client.fullDuplexCall(unfinished(sized(REQUEST_SIZES[0])), { timeoutMs: 1 })), { code: Code.DeadlineExceeded }),
  async cancel_after_begin() {
    const controller = new AbortController();
    const reply = client.streamingInputCall(unfinished(), { signal: controller.signal });
    controller.abort();
    await assert.rejects(reply, { code: Code.Canceled });
  },
  async cancel_after_first_response() {
    const controller = new AbortController();
    const replies = client.fullDuplexCall(unfinished(asking(REPLY_SIZES[0])), { signal: controller.signal });
    assert.equal((await replies[Symbol.asyncIterator]().next()).value.payload.body.length, REPLY_SIZES[0]);
    controller.abort();
    await assert.rejects(sizesOf(replies), { code: Code.Canceled });
  },
  async custom_metadata() {
    const headers = { [ECHO_HEADER]: 'initial', [ECHO_TRAILER]: encodeBinaryHeader(Uint8Array.of(0xab, 0x0a, 0, 0xff)) };
    /** @type {(string | null)[]} */
    const echoed = [];
    /** @type {import('@connectrpc/connect').CallOptions} */
    const options = {
      headers, onHeader: (got) => echoed.push(got.get(ECHO_HEADER)), onTrailer: (got) => echoed.push(got.get(ECHO_TRAILER)),
    };
    await client.unaryCall({ responseSize: 1 }, options);
    await sizesOf(client.fullDuplexCall(streamOf(asking(1)), options));
    assert.deepEqual(echoed, [...Object.values(headers), ...Object.values(headers)]);
  },
  async status_code_and_message() {
    const request = { responseStatus: { code: Code.Unknown, message: 'a plain message' } };
    const expected = { code: Code.Unknown, rawMessage: request.responseStatus.message };
    await assert.rejects(client.unaryCall(request), expected);
    await assert.rejects(sizesOf(client.fullDuplexCall(streamOf(request))), expected);
  },
  async special_status_message() {
    const message = '\t\nwhite space\r\naround ☺ and 😈\t\n';
    await assert.rejects(client.unaryCall({ responseStatus: { code: Code.Unknown, message } }), { code: Code.Unknown, rawMessage: message });
  },
  unimplemented_method: () => assert.rejects(client.unimplementedCall({}), { code: Code.Unimplemented }),
  unimplemented_service: () => assert.rejects(absent.unimplementedCall({}), { code: Code.Unimplemented }),
});

const node = await aspen.connect();
if (role === 'serve') {
  await serve(node, { routes: (/** @type {ConnectRouter} */ router) => router.service(service('TestService'), implementation) });
  console.log('ready');
  await once(process.stdin.resume(), 'end');
} else {
  const transport = createTransport(node, { defaultTimeoutMs: 30_000 });
  const [client, absent] = ['TestService', 'UnimplementedService'].map((name) => createClient(service(name), transport));
  for (const [name, run] of Object.entries(cases(client, absent))) {
    console.log(name, await run().then(() => 'ok', (error) => `failed: ${error.message.replace(/\s+/g, ' ').slice(0, 300)}`));
  }
}
await node.close();
