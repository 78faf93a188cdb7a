// The Node program of test_matrix.py.
import { once } from 'node:events';
import { createInterface } from 'node:readline';

import * as aspen from 'aspen';

const SERVICE = 'cross_lang_echo_sum';
const REQUEST = /** @type {const} */ ({ text: 'string', numbers: ['integer'] });

/** @param {aspen.Infer<typeof REQUEST>} request */
const echoSum = ({ text, numbers }) => ({ echo: text, sum: numbers.reduce((a, b) => a + b, 0) });
/** @param {unknown} value */
const print = (value) => console.log(JSON.stringify(value));

const node = await aspen.connect();
const messages = await node.subscribe(`matrix/${node.id}`);
await node.serve(SERVICE, {
  echo_sum: aspen.typed(REQUEST, echoSum),
  running: aspen.typed(REQUEST, function* ({ text, numbers }) {
    for (let end = 1; end <= numbers.length; end++) yield echoSum({ text, numbers: numbers.slice(0, end) });
  }),
  each: aspen.typedParts(REQUEST, async function* (requests) {
    for await (const request of requests) yield echoSum(request);
  }),
  total: aspen.typedParts(REQUEST, async (requests) => {
    const total = { echo: '', sum: 0 };
    for await (const request of requests) {
      total.echo += request.text;
      total.sum += echoSum(request).sum;
    }
    return total;
  }),
  async hang(report, { signal }) {
    if (report) console.log('started');
    await once(signal, 'abort');
    if (report) console.log('cancelled');
  },
  fail(status) {
    throw status ? new aspen.StatusError(status, 'kaputt ✗') : new Error('kaputt ✗');
  },
  context: (_, { caller, headers, timeLeftMs }) => [caller, headers.tenant, timeLeftMs / 1000],
});
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

/** @type {(shape: string, fields: string[]) => Promise<void>} */
async function call(shape, [provider, method, timeoutMs, ...texts]) {
  const target = `${SERVICE}.${method}`;
  const controller = new AbortController();
  const options = { provider, timeoutMs: Number(timeoutMs), headers: { tenant: 'größe' }, signal: controller.signal };
  const bodies = (function* () {
    for (const text of texts) yield JSON.parse(text);
  })();
  if (shape === 'stream') {
    for await (const part of node.callStream(target, bodies.next().value, options)) print(part);
  } else if (shape === 'duplex') {
    const duplex = await node.callDuplex(target, options);
    for (const body of bodies) {
      await duplex.send(body);
      print((await duplex.next()).value);
    }
    await duplex.finish();
    for await (const part of duplex) print(part);
  } else {
    if (shape === 'cancel') void lines.next().then(() => controller.abort());
    print(await node.call(target, shape === 'upload' ? bodies : bodies.next().value, options));
  }
}

console.log(node.id);
for await (const line of lines) {
  const [verb, ...fields] = line.split('\t');
  try {
    if (verb === 'publish') {
      await node.publish(fields[0], Buffer.from(fields[1], 'hex'));
    } else if (verb === 'receive') {
      const message = await messages.next();
      print([message?.publisher, message?.data.toString('hex')]);
    } else {
      await call(verb, fields);
    }
    console.log('= OK');
  } catch (error) {
    if (!(error instanceof aspen.AspenError)) throw error;
    const status = error instanceof aspen.RemoteError ? error.status : 0;
    console.log(`= ${error.code} ${status} ${error.applied} ${error.message}`);
  }
}
await node.close();
