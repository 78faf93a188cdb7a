// How calls end: closed and abandoned streams, metadata, declining, failing fast, and the defaults of 0.4.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import test from 'node:test';
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises';

import * as aspen from 'aspen';
import { interceptor } from 'aspen/otel';
import { embedded, rejects, until } from './help.mjs';
import { collect, everywhere, fixture, forever, pair } from './peers.mjs';

const CUT = { code: 'CANCELLED', applied: 'maybe' };
const codeOf = (promise) => promise.then(() => 'OK', (error) => error.code);

async function* streamOf(...parts) {
  yield* parts;
}

// Serves `s.rows`, which sends two parts and then waits for its cancellation. Returns the calls' signals.
async function serveRows(node) {
  const signals = [];
  await node.serve('s', {
    async *rows(_, { signal }) {
      signals.push(signal);
      yield* [1, 2];
      if (!signal.aborted) await once(signal, 'abort');
    },
    whole: () => streamOf(1, 2),
  });
  return signals;
}

// Each opens a streamed reply, and gives it with the way to close it.
const STREAMS = {
  async callStream(node, target) {
    const stream = node.callStream(target);
    return [stream, () => void stream.return()];
  },
  async callDuplex(node, target) {
    const call = await node.callDuplex(target);
    return [call, () => call.close()];
  },
};

for (const [name, open] of Object.entries(STREAMS)) {
  for (const intercepted of [false, true]) {
    test(`${name}${intercepted ? ' with an interceptor' : ''}: only the loop's own close is quiet`, async (t) => {
      const node = await embedded(t);
      if (intercepted) node.intercept((_, next) => next());
      const signals = await serveRows(node);
      async function closeLater(close) {
        await turn();
        close();
      }
      async function* relay(stream) {
        for await (const row of stream) yield row;
      }
      // Runs `body` for the row `at`. The loop goes on afterwards.
      async function download(at, body, wrap = (stream) => stream) {
        const [stream, close] = await open(node, 's.rows');
        for await (const row of wrap(stream)) if (row === at) await body(close);
      }
      const byTimer = (close) => new Promise((resolve) => setTimeout(() => resolve(close())));
      const byTask = (close) => new Promise((resolve) => void closeLater(close).then(() => resolve()));
      await rejects(download(2, (close) => void setTimeout(close)), CUT);  // during a read
      await rejects(download(1, byTimer), CUT);  // between two reads
      await rejects(download(1, byTimer, relay), CUT);
      await rejects(download(1, byTask), CUT);
      await download(1, (close) => close());
      await download(1, (close) => close(), relay);
      await download(2, async (close) => {
        await closeLater(close);
        await turn();
      });
      await until(() => signals.length === 7 && signals.every((signal) => signal.aborted), 'the cancellations');
    });
  }

  test(`${name}: a stream that was left or read to its end stays quiet`, async (t) => {
    const node = await embedded(t);
    const signals = await serveRows(node);
    const [left] = await open(node, 's.rows');
    for await (const row of left) if (row === 1) break;
    assert.deepEqual(await collect(left), []);
    await until(() => signals[0].aborted, 'the cancellation');

    const [whole, close] = await open(node, 's.whole');
    assert.deepEqual(await collect(whole), [1, 2]);
    await new Promise((resolve) => setTimeout(() => resolve(close())));
    assert.deepEqual(await collect(whole), []);
  });

  test(`${name}: closing does not leave a read that was given up as an unhandled rejection`, async (t) => {
    const node = await embedded(t);
    const signals = await serveRows(node);
    const [stream, close] = await open(node, 's.rows');
    await stream.next();
    await stream.next();
    const read = stream.next();
    close();
    await until(() => signals[0].aborted, 'the cancellation');
    await rejects(read, CUT);
  });
}

test('a signal cancels a stream that nobody is reading, and return one that waits for a provider', async (t) => {
  const node = await embedded(t);
  const [signals, controller] = [await serveRows(node), new AbortController()];
  const stream = node.callStream('s.rows', null, { signal: controller.signal });
  await stream.next();
  controller.abort();
  await until(() => signals[0].aborted, 'the cancellation');
  await rejects(stream.next(), CUT);

  const waiting = node.callStream('absent.rows', null, { timeoutMs: Infinity });
  const read = waiting.next();
  await waiting.return();
  await rejects(read, { code: 'CANCELLED' });
});

test('a request that was cut short never looks complete', async (t) => {
  const [server, caller] = await pair(t);
  const [received, outcomes] = [[], []];
  await server.serve('s', { sum: async (parts) => outcomes.push(await codeOf(collect(parts, received))) }, { graceMs: 1 });
  const arrived = () => until(() => received.pop(), 'the part');
  async function* failing() {
    yield 1;
    await arrived();
    throw new RangeError('the source');
  }
  await assert.rejects(caller.call('s.sum', failing()), RangeError);
  for (const end of [(call) => call.close(), (call) => call[Symbol.asyncIterator]().return(), () => server.close()]) {
    const call = await caller.callDuplex('s.sum');
    await call.send(1);
    await arrived();
    await end(call);
  }
  await until(() => outcomes.length === 4, 'the handlers');
  assert.ok(outcomes.every((code) => code === 'CANCELLED' || code === 'SHUTDOWN'), String(outcomes));
});

for (const defaults of [undefined, '0.4']) {
  for (const limits of [{}, { concurrencyMax: 2, queueMax: 1 }]) {
    test(`300 abandoned streams block no method (${defaults ?? 'no release'}, ${JSON.stringify(limits)})`, async (t) => {
      const node = await embedded(t, { defaults });
      let running = 0;
      await node.serve('orders', {
        async *watch(order) {
          const events = await node.subscribe(`orders/${order}`);
          running++;
          try {
            yield 'current state';
            for await (const event of events) yield event.data;
          } finally {
            running--;
            events.close();
          }
        },
      }, limits);
      for (let order = 0; order < 300; order++) {
        const stream = node.callStream('orders.watch', order, { attemptsMax: 100 });
        assert.equal((await stream.next()).value, 'current state');
        await stream.return();
      }
      if (defaults === '0.4') await until(() => running === 0, 'the handlers to stop');
    });
  }
}

test('a plain handler keeps its place after its caller has gone', async (t) => {
  const node = await embedded(t);
  const held = [];
  await node.serve('s', { work: (_, { signal }) => new Promise((done) => held.push({ signal, done })) }, { concurrencyMax: 1 });
  const call = await node.callDuplex('s.work');
  call.close();
  await until(() => held[0]?.signal.aborted, 'the cancellation');
  await rejects(node.call('s.work'), { code: 'OVERLOADED' });
  held[0].done();
});

// Each makes one call, and gives the reply's parts.
const SHAPES = {
  unary: async (node, target, options) => [await node.call(target, 1, options)],
  upload: async (node, target, options) => [await node.call(target, streamOf(1), options)],
  stream: (node, target, options) => collect(node.callStream(target, 1, options)),
  duplex: async (node, target, options) => collect(await node.callDuplex(target, options)),
};

everywhere('replies and errors of every shape have metadata', async (server, caller) => {
  const message = '\tno such\r\nitem ☺';
  const expected = { headers: { h: '1' }, trailers: { ['__proto__']: '2' } };
  const hasMetadata = ({ headers, trailers }) => assert.deepEqual({ headers, trailers }, expected) ?? true;
  function ok(_, call) {
    call.sendHeaders(expected.headers);
    call.setTrailers({ replaced: 'yes' });
    call.setTrailers(expected.trailers);
    return 7;
  }
  function fail(request, call) {
    ok(request, call);
    throw new aspen.StatusError(404, message);
  }
  await server.serve('s', { ok, fail, plain: () => 7 });
  const metadata = new aspen.ReplyMetadata();
  for (const call of Object.values(SHAPES)) {
    assert.deepEqual(await call(caller, 's.ok', { metadata }), [7]);
    hasMetadata(metadata);
    await call(caller, 's.plain', { metadata });
    assert.deepEqual({ ...metadata }, { headers: {}, trailers: {} });
    await rejects(call(caller, 's.fail', { metadata }), { status: 404, remoteMessage: message });
    hasMetadata(metadata);
    await assert.rejects(call(caller, 's.fail'), hasMetadata);
  }
  const [[good], [bad]] = [await caller.callAll('s.ok'), await caller.callAll('s.fail')];
  [good, bad, bad.error].forEach(hasMetadata);
  assert.deepEqual([good, bad, bad.error].map((one) => one.remoteMessage), ['', message, message]);
  await assert.rejects(caller.callAll('s.ok', null, { metadata }), /each reply/);
  await assert.rejects(caller.call('s.ok', null, { metadata: { tenant: 'acme' } }), /ReplyMetadata/);
});

test('headers are sent once, before the first part', async (t) => {
  const node = await embedded(t);
  const refusal = (call) => assert.throws(() => call.sendHeaders({}), { code: 'INVALID_ARGUMENT' }) ?? 'refused';
  await node.serve('s', {
    async *twice(_, call) {
      call.sendHeaders({ h: '1' });
      yield refusal(call);
      await forever();
    },
    *late(_, call) {
      yield 1;
      yield refusal(call);
    },
  });
  assert.deepEqual(await collect(node.callStream('s.late')), [1, 'refused']);
  const [metadata, controller] = [new aspen.ReplyMetadata(), new AbortController()];
  const stream = node.callStream('s.twice', null, { metadata, signal: controller.signal });
  assert.deepEqual([(await stream.next()).value, metadata.headers], ['refused', { h: '1' }]);
  controller.abort();
  await rejects(stream.next(), CUT);
  assert.deepEqual(metadata.headers, { h: '1' });
});

test('a declined call moves, and a call can fail fast', async (t) => {
  const [a, b] = await pair(t);
  const logged = t.mock.method(console, 'error', () => {});
  function decline() {
    throw new aspen.RetryElsewhere('warming up');
  }
  await a.serve('s', { some: decline, none: decline });
  await b.serve('s', { some: () => 7 });
  await a.callAll('s.some');  // finds both
  for (const shape of ['unary', 'unary', 'stream', 'stream']) assert.deepEqual(await SHAPES[shape](a, 's.some'), [7]);
  for (const call of Object.values(SHAPES)) {
    await rejects(call(a, 's.none'), { code: 'UNAVAILABLE', applied: 'no', remoteMessage: 'warming up' });
    await rejects(call(a, 'absent.m', { failFast: true, timeoutMs: Infinity }), { code: 'UNAVAILABLE', remoteMessage: '' });
  }
  await rejects(a.callAll('absent.m', null, { failFast: true }), { code: 'UNAVAILABLE' });
  assert.equal(logged.mock.callCount(), 0);
});

test("a nested call's error is the handler's failure", async (t) => {
  const node = await embedded(t);
  t.mock.method(console, 'error', () => {});
  await node.serve('s', {
    text: aspen.typed('string', (text) => text),
    decodes: (data) => aspen.decode(data, 'string'),
    badRequest: () => node.call('s.text', 1),
    badReply: () => node.call('s.text', 'a', { returns: 'integer' }),
    unavailable: () => node.call('absent.m', null, { failFast: true }),
  });
  for (const method of ['badRequest', 'badReply', 'unavailable']) await rejects(node.call(`s.${method}`), { code: 'REMOTE_ERROR' });
  await rejects(node.call('s.decodes', Buffer.from('1')), { code: 'BAD_REQUEST' });
  await rejects(node.call('s.text', streamOf('a')), { code: 'BAD_REQUEST', applied: 'no' });
});

test('a call can have no deadline, also inside a handler', async (t) => {
  const node = await embedded(t, { defaults: '0.4' });
  const options = { timeoutMs: Infinity };
  await node.serve('s', { left: (_, call) => String(call.timeLeftMs), nested: () => node.call('s.left', null, options) });
  for (const call of Object.values(SHAPES)) assert.deepEqual(await call(node, 's.nested', options), ['Infinity']);
});

test('a malformed trace header fails no call', async (t) => {
  const node = await embedded(t);
  await node.serve('s', { inner: (_, { headers }) => headers, outer: () => node.call('s.inner') });
  for (const traced of [false, true]) {
    if (traced) node.intercept(interceptor());
    for (const { text, kept } of fixture('rpc').traceparents) {
      const headers = { traceparent: text, tracestate: 'a=1' };
      assert.deepEqual(await node.call('s.outer', null, { headers }), kept ? headers : {});
    }
  }
});

test("a drain's timeout lengthens the grace period", async (t) => {
  const node = await embedded(t);
  let started = false;
  const service = await node.serve('s', {
    slow() {
      started = true;
      return sleep(5500, 'done');  // longer than the default grace period
    },
  });
  const reply = node.call('s.slow', null, { timeoutMs: 120_000 });
  await until(() => started, 'the handler');
  await service.drain({ timeoutMs: 120_000 });
  assert.equal(await reply, 'done');
});

test('the defaults of 0.4 end the background work of methods, unless an option says otherwise', async (t) => {
  // The outcome of an operation that a handler starts for after its end.
  async function background(node, start) {
    let release;
    let outcome;
    const released = new Promise((resolve) => (release = resolve));
    const stop = await start(() => void (outcome = codeOf(released.then(() => node.kv.put('key', '1')))));
    release();
    return outcome.finally(stop);
  }
  const service = (node, options) => background(node, async (run) => {
    const served = await node.serve('s', { run }, options);
    await node.call('s.run');
    return () => served.drain();
  });
  const app = (node, options, serviceOptions, asJob) => background(node, async (run) => {
    const running = new aspen.App(options);
    running.method('s.run', run);
    running.job('run', run);
    running.service('s', serviceOptions);
    await running.start(node);
    await (asJob ? (await node.jobs.submit('run', null)).result() : node.call('s.run'));
    return () => running.stop();
  });
  const [old, current] = [await embedded(t, { defaults: '0.3' }), await embedded(t, { defaults: '0.4' })];
  for (const [expected, run, ...given] of [
    ['OK', service, old],
    ['CANCELLED', service, current],
    ['CANCELLED', service, current, { inheritDeadline: true }],
    ['OK', service, current, { inheritDeadline: false }],
    ['OK', service, current, { inheritLifetime: false }],
    ['OK', app, old],
    ['CANCELLED', app, current],
    ['CANCELLED', app, old, { defaults: '0.4' }],
    ['OK', app, current, { defaults: '0.3' }],
    ['OK', app, current, { inheritLifetime: false }],
    ['OK', app, current, {}, { inheritDeadline: false }],
    ['OK', app, current, {}, {}, true],
  ]) {
    assert.equal(await run(...given), expected, `${run.name} ${JSON.stringify(given.slice(1))}`);
  }
});
