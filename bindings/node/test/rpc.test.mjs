import assert from 'node:assert/strict';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

import * as aspen from 'aspen';
import { embedded, rejects, until } from './help.mjs';
import { collect, everywhere, fixture, forever, outcome } from './peers.mjs';

const echo = (request) => request;

everywhere('bytes travel raw and other values as JSON', async (server, caller) => {
  await server.serve('s', { echo, nested: (request) => server.call('s.echo', request) });
  for (const value of [Buffer.from([0, 255]), Buffer.alloc(0), 'süd', 0, false, { a: [1.5, null] }]) {
    assert.deepEqual(await caller.call('s.nested', value), value);
  }
  assert.equal(await caller.call('s.echo'), null);
  assert.deepEqual(await caller.call('s.echo', new Int8Array([1, 2, 3]).subarray(1)), Buffer.from([2, 3]));
  assert.deepEqual(await collect(caller.callStream('s.echo', [1, 2])), [[1, 2]]);
  assert.deepEqual(await caller.services(), [{ name: 's', methods: ['echo', 'nested'], providers: [server.id] }]);
});

test('failures are contained and named', async (t) => {
  const node = await embedded(t);
  await node.serve('s', {
    echo,
    throws() { throw new RangeError('too far'); },
    odd: () => Promise.reject(null),
    nan: () => [NaN],
    huge: () => Buffer.alloc(2 ** 22 + 1),
    *parts() { yield 1; yield null; throw new Error('late'); },
  });
  const messages = { throws: /RangeError: too far/, odd: /Error: null/, nan: /TypeError: .*NaN/, parts: /streaming/ };
  for (const [method, message] of Object.entries(messages)) {
    await rejects(node.call(`s.${method}`), { constructor: aspen.RemoteError, applied: 'maybe', message });
  }
  const parts = [];
  await rejects(collect(node.callStream('s.parts'), parts), { code: 'REMOTE_ERROR', message: /late/ });
  assert.deepEqual(parts, [1, null]);
  await rejects(node.call('s.huge'), { code: 'LIMIT_EXCEEDED' });
  await rejects(node.call('s.toString'), { code: 'NOT_FOUND', applied: 'no', message: /toString/ });
  await rejects(node.call('absent.m', 1, { timeoutMs: 300 }), { applied: 'no', message: /absent/ });
  await rejects(node.serve('s', { echo }), { code: 'ALREADY_EXISTS' });
  await assert.rejects(node.serve('t', { m: 1 }), /"m" must be a function/);
  for (const value of [Infinity, 1n, echo]) await assert.rejects(node.call('s.echo', value), TypeError);
  assert.equal(await node.call('s.echo', 1), 1);
});

everywhere('cancellation, deadline and close reach a hung handler', async (server, caller) => {
  const contexts = [];
  await server.serve('s', { echo, hang: (_, context) => forever(contexts.push(context)) });
  const controller = new AbortController();
  for (const [options, end, expected] of [
    [{ signal: controller.signal }, () => controller.abort(), { code: 'CANCELLED' }],
    [{ timeoutMs: 1000 }, () => {}, { code: 'DEADLINE_EXCEEDED' }],
    [{}, () => server.close(), {}],
  ]) {
    const failed = rejects(caller.call('s.hang', null, options), { applied: 'maybe', ...expected });
    const context = await until(() => contexts.pop(), 'the handler');
    assert.equal(context.caller, caller.id);
    assert.ok(context.timeLeftMs < 2 * (options.timeoutMs ?? 10_000));
    assert.equal(await caller.call('s.echo', 1), 1);
    await Promise.all([end(), failed, until(() => context.signal.aborted, 'the signal')]);
  }
});

everywhere('a stream has back-pressure, and ends when the caller leaves', async (server, caller) => {
  let made = 0;
  let closed = false;
  await server.serve('s', {
    async *endless() {
      try {
        for (;;) yield Buffer.alloc(1 << 18, made++);
      } finally {
        closed = true;
      }
    },
  });
  for await (const part of caller.callStream('s.endless')) {
    assert.equal(part[0], 0);
    await sleep(200);
    break;
  }
  await until(() => closed, 'the generator to close');
  assert.ok(made < 16, `${made} parts`);
  await rejects(collect(caller.callStream('s.endless', null, { timeoutMs: 50 })), { code: 'DEADLINE_EXCEEDED' });
  const cut = caller.callStream('s.endless');
  await cut.next();
  await caller.close();
  await rejects(collect(cut), { code: 'SHUTDOWN', applied: 'maybe' });
});

test('a closed service answers its running calls', async (t) => {
  const node = await embedded(t);
  const service = await node.serve('s', {
    quit(_, { signal }) {
      service.close();
      return sleep(50, 'bye', { signal });
    },
  });
  assert.equal(await node.call('s.quit'), 'bye');
  assert.deepEqual(await node.services(), []);
});

test('a service outlives a burst beyond the limit of operations', async (t) => {
  const node = await embedded(t);
  await node.serve('s', { echo });
  const call = (i) => node.call('s.echo', i, { timeoutMs: 30_000 })
    .then((reply) => assert.equal(reply, i), ({ code }) => assert.equal(code, 'OVERLOADED'));
  await Promise.all(Array.from({ length: aspen.limits.opsInFlight + 100 }, (_, i) => call(i)));
  assert.equal(await node.call('s.echo', 1), 1);
});

test('services and targets follow the fixtures', async (t) => {
  const node = await embedded(t);
  const { services, targets } = fixture('rpc');
  for (const { name, methods, error } of services) {
    const handlers = Object.fromEntries(methods.map((method) => [method, () => [name, method]]));
    if (Object.keys(handlers).length < methods.length) continue;  // an object cannot repeat a key
    await outcome(node.serve(name, handlers), error);
  }
  for (const { target, service, method, error } of targets) {
    assert.deepEqual(await outcome(node.call(target), error), error ? undefined : [service, method]);
  }
});
