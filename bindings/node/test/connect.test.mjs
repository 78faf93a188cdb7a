// `aspen/connect`. Where it can, a test makes the same assertions on Connect's own gRPC.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import test from 'node:test';

import { create, toBinary } from '@bufbuild/protobuf';
import { DurationSchema, StringValueSchema } from '@bufbuild/protobuf/wkt';
import {
  Code, ConnectError, createClient, createContextKey, createContextValues, encodeBinaryHeader,
} from '@connectrpc/connect';
import * as aspen from 'aspen';
import { callKey, createTransport, serve } from 'aspen/connect';
import { Echo, SHAPES, answering, ask, onBoth, overAspen, streamOf } from './connect_support.mjs';
import { embedded, program, rejects, until } from './help.mjs';
import { collect, fixture, forever } from './peers.mjs';

const echo = answering((text) => text);
const binary = (value) => toBinary(StringValueSchema, create(StringValueSchema, { value }));

onBoth('streams carry several messages, in turns', async (connect) => {
  const client = await connect({
    routes: (router) => router
      .rpc(Echo.method.stream, ({ value }) => streamOf(...value))
      .rpc(Echo.method.upload, async (requests) => ({ value: (await collect(requests)).map(({ value }) => value).join('+') }))
      .rpc(Echo.method.duplex, (requests) => requests),
  });
  assert.deepEqual([await ask(client, 'stream', 'abc'), await ask(client, 'stream', '')], ['a,b,c', '']);
  assert.equal((await client.upload(streamOf('a', '', 'b'))).value, 'a++b');
  const replies = [];
  async function* inTurns() {
    yield { value: 'ping' };
    yield { value: `after ${(await until(() => replies[0], 'the reply')).value}` };
  }
  assert.equal((await collect(client.duplex(inTurns()), replies))[1].value, 'after ping');
  await assert.rejects(client.unary({}), { code: Code.Unimplemented });
});

onBoth('metadata travels both ways', async (connect) => {
  const client = await connect({
    routes: answering((_, { requestHeader, responseHeader, responseTrailer }) => {
      responseHeader.set('role', requestHeader.get('role'));
      responseTrailer.set('token-bin', requestHeader.get('token-bin'));
      return 'ok';
    }),
  });
  const token = encodeBinaryHeader(Uint8Array.of(0, 255));
  for (const shape of SHAPES) {
    const got = [];
    await ask(client, shape, '', {
      headers: [['Role', 'a'], ['role', 'b'], ['token-bin', token]],
      onHeader: (header) => got.push(header.get('role')),
      onTrailer: (trailer) => got.push(trailer.get('token-bin')),
    });
    assert.deepEqual(got, ['a, b', token], shape);
  }
});

onBoth('an error keeps its code, message, details and metadata', async (connect) => {
  const message = '\tno such\r\nitem ☺';
  const client = await connect({
    routes: answering((text, { responseHeader, responseTrailer }) => {
      if (text === 'bug') throw new Error('a secret');
      if (text === 'empty') throw new ConnectError('', Code.Unavailable);
      responseHeader.set('a', '1');
      responseTrailer.set('b', '2');
      throw new ConnectError(message, Code.NotFound, { c: '3' }, [{ desc: DurationSchema, value: { seconds: 5n } }]);
    }),
  });
  for (const shape of SHAPES) {
    const error = await ask(client, shape, '').catch((caught) => caught);
    assert.ok(error instanceof ConnectError);
    assert.deepEqual([error.code, error.rawMessage], [Code.NotFound, message]);
    assert.deepEqual(error.findDetails(DurationSchema).map(({ seconds }) => seconds), [5n]);
    assert.deepEqual(['b', 'c'].map((key) => error.metadata.get(key)), ['2', '3']);
    if (shape === 'unary') assert.equal(error.metadata.get('a'), '1');
    await assert.rejects(ask(client, shape, 'bug'), { code: Code.Internal, rawMessage: 'internal error' });
    await assert.rejects(ask(client, shape, 'empty'), { code: Code.Unavailable, rawMessage: '' });
  }
});

onBoth('metadata need not be ASCII, and a message with details arrives whole', async (connect) => {
  const message = `a\0${'x'.repeat(4200)}`;
  const client = await connect({
    routes: answering((_, { requestHeader }) => {
      const metadata = Object.keys(headers).map((key) => [key, requestHeader.get(key)]);
      throw new ConnectError(message, Code.NotFound, metadata, [{ desc: DurationSchema, value: {} }]);
    }),
  });
  const headers = { user: 'José', 'a!': '1', 'token-bin': '%%' };
  for (const shape of SHAPES) {
    const error = await ask(client, shape, '', { headers }).catch((caught) => caught);
    assert.equal(error.rawMessage, message);
    assert.deepEqual(Object.keys(headers).map((key) => error.metadata.get(key)), Object.values(headers));
  }
});

test('what cannot travel is left out, and the call keeps its status', async (t) => {
  const logged = t.mock.method(console, 'error', () => {});
  const routes = answering(() => {
    throw new ConnectError('no', Code.NotFound, { a: '1' }, [{ desc: StringValueSchema, value: { value: 'd'.repeat(13_000) } }]);
  });
  const { client } = await overAspen(t, { routes });
  for (const shape of [...SHAPES, ...SHAPES]) {
    const error = await ask(client, shape, '').catch((caught) => caught);
    assert.deepEqual([error.code, error.rawMessage, error.details, error.metadata.get('a')], [Code.NotFound, 'no', [], '1']);
  }
  assert.equal(logged.mock.callCount(), SHAPES.length);

  const node = await embedded(t);
  await node.serve('test.Echo', {
    Unary(_, call) {
      call.setTrailers({ user: 'a\rb\n☺', 'grpc-status-details-bin': '!!' });
      throw new aspen.StatusError(Code.NotFound, 'no');
    },
  });
  const error = await createClient(Echo, createTransport(node)).unary({}).catch((caught) => caught);
  assert.deepEqual([error.code, Buffer.from(error.metadata.get('user'), 'latin1').toString()], [Code.NotFound, '☺']);
});

onBoth('interceptors and context values work on both sides', async (connect) => {
  const [user, region] = [createContextKey('nobody'), createContextKey('nowhere')];
  const paths = [];
  const signIn = (next) => (request) => {
    paths.push(new URL(request.url).pathname);
    request.header.set('authorization', request.contextValues.get(user));
    return next(request);
  };
  const authenticate = (next) => async (request) => {
    if (request.header.get('authorization') === 'nobody') throw new ConnectError('sign in', Code.Unauthenticated);
    request.contextValues.set(user, request.header.get('authorization'));
    return next(request);
  };
  const client = await connect({
    routes: answering((_, { values }) => `${values.get(user)} in ${values.get(region)}`),
    interceptors: [authenticate],
    contextValues: () => createContextValues().set(region, 'eu'),
  }, { interceptors: [signIn] });
  for (const shape of SHAPES) {
    assert.equal(await ask(client, shape, '', { contextValues: createContextValues().set(user, 'ada') }), 'ada in eu');
    await assert.rejects(ask(client, shape, ''), { code: Code.Unauthenticated });
  }
  assert.equal(paths[0], '/test.Echo/Unary');
});

onBoth('deadlines and cancellations reach the handler', async (connect) => {
  const signals = [];
  const client = await connect({
    routes: answering(async (text, { signal, timeoutMs }) => {
      if (text === 'left') return String(timeoutMs());
      if (text === 'watched') signals.push(signal);
      if (!signal.aborted) await once(signal, 'abort');
      throw signal.reason;
    }),
    maxTimeoutMs: 1e6,
  });
  for (const shape of SHAPES) {
    assert.equal(await ask(client, shape, 'left'), 'undefined');
    const left = Number(await ask(client, shape, 'left', { timeoutMs: 600_000 }));
    assert.ok(left > 10_000 && left <= 600_000, String(left));
    await assert.rejects(ask(client, shape, 'left', { timeoutMs: 2e6 }), { code: Code.InvalidArgument });
    await assert.rejects(ask(client, shape, 'wait', { timeoutMs: 100 }), { code: Code.DeadlineExceeded });
    const controller = new AbortController();
    const cancelled = assert.rejects(ask(client, shape, 'watched', { signal: controller.signal }), { code: Code.Canceled });
    const signal = await until(() => signals.pop(), 'the handler');
    controller.abort();
    await Promise.all([cancelled, until(() => signal.aborted, 'the cancellation')]);
  }
});

onBoth('size limits are honoured', async (connect) => {
  const client = await connect({ routes: answering((text) => text + text), readMaxBytes: 100 }, { readMaxBytes: 50 });
  for (const shape of SHAPES) assert.equal(await ask(client, shape, 'a'), 'aa');
  await assert.rejects(ask(client, 'unary', 'a'.repeat(30)), { code: Code.ResourceExhausted, message: /readMaxBytes 50/ });
  await assert.rejects(ask(client, 'unary', 'a'.repeat(200)), { code: Code.ResourceExhausted, message: /readMaxBytes 100/ });
});

test('a source that fails or waits does not complete or hold a call', async (t) => {
  const [received, outcomes] = [[], []];
  const drain = (requests) => collect(requests, received).then(() => outcomes.push('complete'), ({ code }) => outcomes.push(code));
  const routes = (router) => router.service(Echo, {
    upload: async (requests) => ({ value: String(await drain(requests)) }),
    async *duplex(requests) {
      yield { value: String(await drain(requests)) };
    },
  });
  const { client } = await overAspen(t, { routes });
  async function* source(then) {
    yield { value: 'a' };
    await then();
  }
  const fail = () => until(() => received.pop(), 'the part').then(() => Promise.reject(new Error('the source')));
  await assert.rejects(client.upload(source(fail)), { code: Code.Unknown, rawMessage: 'the source' });
  await assert.rejects(collect(client.duplex(source(fail))), { code: Code.Unknown, rawMessage: 'the source' });
  await until(() => outcomes.length === 2, 'the handlers');
  assert.deepEqual(outcomes, [Code.Canceled, Code.Canceled]);

  const early = (await overAspen(t, { routes: echo })).client;
  assert.equal((await early.upload(source(forever))).value, 'a');
  assert.equal((await collect(early.duplex(source(forever)))).length, 1);
});

test('metadata and codes follow the fixture', async (t) => {
  const node = await embedded(t);
  const { metadata, codes } = fixture('rpc').grpc;
  let received;
  await node.serve('test.Echo', {
    Unary(request, call) {
      received = call.headers;
      call.setTrailers(JSON.parse(call.headers.reply ?? '{}'));
      return request;
    },
    async *Duplex(_, call) {
      call.sendHeaders({ early: 'yes' });
      yield await forever();
    },
  });
  const client = createClient(Echo, createTransport(node));
  for (const { pairs, headers } of metadata) {
    const sent = new Headers(pairs.map(([key, value]) => (
      [key, key.endsWith('-bin') ? encodeBinaryHeader(Buffer.from(value, 'hex')) : value])));
    await client.unary({}, { headers: sent });
    // Headers joins repeated text, as it does for gRPC over HTTP/2.
    const joined = Object.entries(headers).map(([key, value]) => [key, key.endsWith('-bin') ? value : value.replaceAll('\n', ', ')]);
    assert.deepEqual(received, Object.fromEntries(joined));
    let trailer;
    await client.unary({}, { headers: { reply: JSON.stringify(headers) }, onTrailer: (got) => (trailer = got) });
    assert.deepEqual([...trailer], [...sent]);
  }
  const controller = new AbortController();
  const onHeader = (header) => header.has('early') && controller.abort();
  await assert.rejects(ask(client, 'duplex', '', { onHeader, signal: controller.signal }), { code: Code.Canceled });

  for (const { error, code } of [...codes, { error: 'CORRUPT', code: Code.Unknown }]) {
    const failing = { call: () => Promise.reject(aspen.AspenError.local(error, 'why')) };
    await assert.rejects(createClient(Echo, createTransport(failing)).unary({}), { code }, error);
  }
});

test('a server takes every shape that has the right number of messages', async (t) => {
  const { node } = await overAspen(t, { routes: echo });
  const request = Buffer.from(binary('a'));
  async function* parts(count) {
    yield* Array(count).fill(request);
  }
  for (const { name } of Echo.methods) {
    const target = `test.Echo.${name}`;
    const call = await node.callDuplex(target);
    await call.send(request);
    await call.finish();
    assert.deepEqual([await node.call(target, request), await node.call(target, parts(1))], [request, request]);
    assert.deepEqual([await collect(node.callStream(target, request)), await collect(call)], [[request], [request]]);
  }
  for (const count of [0, 2]) await rejects(node.call('test.Echo.Unary', parts(count)), { status: Code.Unimplemented });
  for (const bad of [{ value: 'a' }, Buffer.of(255)]) await rejects(node.call('test.Echo.Unary', bad), { status: Code.Internal });
});

test('a handler knows its caller, can decline, and its operations outlive the call', async (t) => {
  let later;
  const routes = answering((text, { values, signal }) => {
    if (text === 'decline') throw new aspen.RetryElsewhere('warming up');
    later = once(signal, 'abort').then(() => node.counter('count').add()).then(() => node.kv.put('key', '1'));
    return values.get(callKey).caller;
  });
  const { node, client } = await overAspen(t, { routes });
  for (const shape of SHAPES) {
    assert.equal(await ask(client, shape, ''), node.id);
    await assert.doesNotReject(later);
    await assert.rejects(ask(client, shape, 'decline'), { code: Code.Unavailable, rawMessage: 'warming up' });
  }
});

test('a stop lets calls end, and later calls fail fast unless they wait', async (t) => {
  const held = [];
  const routes = answering((_, { signal }) => new Promise((answer) => held.push({ answer, signal })));
  const { node, server, client } = await overAspen(t, { routes });
  const replies = SHAPES.map((shape) => ask(client, shape, ''));
  await until(() => held.length === SHAPES.length, 'the handlers');
  const stopped = server.stop();
  for (const shape of SHAPES) await assert.rejects(ask(client, shape, ''), { code: Code.Unavailable });
  for (const { answer } of held.splice(0)) answer('bye');
  assert.deepEqual(await Promise.all([...replies, stopped]), [...SHAPES.map(() => 'bye'), undefined]);

  const patient = createClient(Echo, createTransport(node, { waitForReady: true }));
  const cut = assert.rejects(patient.unary({}), { code: Code.Unavailable });
  const shutdown = new AbortController();
  const next = await serve(node, { routes, shutdownSignal: shutdown.signal });
  const { signal } = await until(() => held[0], 'the waiting call');
  shutdown.abort();
  assert.ok(signal.aborted);
  await Promise.all([next.stop({ graceMs: 0 }), cut]);
});

test('options that cannot be honoured are refused by name', async (t) => {
  const node = await embedded(t);
  for (const options of [
    { nodeOptions: { ca: '' } }, { sessionManager: {} }, { baseUrl: 'x' }, { useBinaryFormat: false }, { idempotencyKey: 'k' },
    { readMaxBytes: 2 ** 22 + 1 }, { fallback() {} }, { grpcWeb: true },
  ]) {
    const name = new RegExp(Object.keys(options)[0]);
    assert.throws(() => createTransport(node, options), name);
    await assert.rejects(serve(node, { routes: echo, ...options }), name);
    await assert.rejects(serve(node, { routes: (router) => router.service(Echo, {}, options) }), name);
  }
  await serve(node, { routes: echo, acceptCompression: [], grpcWeb: false });
  const client = createClient(Echo, createTransport(node, { pingIntervalMs: 1, useBinaryFormat: true, provider: node.id }));
  assert.equal(await ask(client, 'unary', 'a'), 'a');
  await assert.rejects(ask(client, 'unary', 'a'.repeat(2 ** 22)), { code: Code.ResourceExhausted });
});

test('the base package loads neither the adapter nor protobuf', async () => {
  const { out } = await program(`
    import { createRequire } from 'node:module';
    import 'aspen';
    const files = Object.keys(createRequire(process.cwd() + '/').cache);
    console.log(files.length > 0, files.filter((file) => /@connectrpc|@bufbuild|lib.connect/.test(file)));
  `);
  assert.equal(out, 'true []\n');
});
