// The Node program of test_stream_endings.py.
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';

import * as aspen from 'aspen';

/** @type {Record<string, number | undefined>} */
const TIMEOUTS = { none: undefined, zero: 0, short: 5, negative: -1000, largest: Infinity };

/** @type {(item: any) => string} */
const valueOf = (item) => (item === null ? 'end' : String(Buffer.isBuffer(item) ? item : item.data ?? (item.entry ?? item).value));

/** @type {(node: aspen.Node, kind: string, name: string) => any} */
function openStream(node, kind, name) {
  if (kind === 'subscription') return node.subscribe(name, { delivery: 'reliable' });
  if (kind === 'group') return node.subscribe(name, { delivery: 'reliable', group: 'workers' });
  if (kind === 'log') return node.eventLog(name).read({ follow: true });
  if (kind === 'collection') return node.map(name).watch();
  if (kind === 'watch') return node.kv.watch({ prefix: `${name}/` });
  return kind === 'call' ? node.callStream('feeder.parts', name) : undefined;
}

class Reader {
  /** @type {aspen.WatchEvent[]} */
  events = [];

  /**
   * @param {aspen.Node} node
   * @param {string} kind
   * @param {string} name
   * @param {any} stream
   */
  constructor(node, kind, name, stream) {
    this.node = node;
    this.kind = kind;
    this.name = name;
    this.stream = stream;
    this.iterator = stream?.[Symbol.asyncIterator]();
  }

  /** @type {(options: aspen.CallOptions) => Promise<string>} */
  async read(options) {
    if (this.kind === 'lock') return (await this.node.lock(this.name, options)).release().then(() => '1');
    if (this.kind === 'take') {
      const item = await this.node.queue(this.name).take(options);
      await item.ack();
      return valueOf(item);
    }
    if (this.kind === 'call') return this.loop();
    if (this.kind !== 'watch') return valueOf(await this.stream.next(options));
    if (this.events.length === 0 || options.timeoutMs === TIMEOUTS.negative) {
      this.events.push(...(await this.stream.read(options)).events);
    }
    return valueOf(this.events.shift());
  }

  async loop() {
    return this.stream === undefined ? this.read({}) : valueOf((await this.iterator.next()).value ?? null);
  }

  /** @param {string} action */
  async act(action) {
    if (action === 'close-node') await this.node.close();
    else await this.stream[this.kind === 'call' ? 'return' : action]();
    return 'ok';
  }

  /** @param {string} action */
  async during(action) {
    if (action === 'cancel') return this.read({ signal: AbortSignal.timeout(20) });
    const outcome = this.loop().catch((error) => error.code);
    await sleep(20);
    await this.act(action);
    return outcome;
  }

  /** @type {(count: number, seed: number) => Promise<string>} */
  async abandon(count, seed) {
    let state = seed;
    const random = () => (state = (state * 48271) % 0x7fffffff) / 0x7fffffff;
    const items = [];
    while (items.length < count) {
      const patienceMs = 0.001 + random() * (random() < 1 / 8 ? 100 : 2);  // now and then enough for a take
      const options = random() < 0.5 ? { timeoutMs: patienceMs } : { signal: AbortSignal.timeout(Math.floor(patienceMs)) };
      try {
        items.push(await this.read(options));
      } catch (error) {
        if (!(error instanceof aspen.AspenError && ['CANCELLED', 'DEADLINE_EXCEEDED'].includes(error.code))) throw error;
      }
    }
    return items.join(' ');
  }

  /** @type {(verb: string, first: string, second: string) => Promise<string>} */
  run(verb, first, second) {
    if (verb === 'read') return this.read({ timeoutMs: TIMEOUTS[first] });
    if (verb === 'abandon') return this.abandon(Number(first), Number(second));
    if (verb === 'loop') return this.loop();
    return verb === 'do' ? this.act(first) : this.during(first);
  }
}

let node;
let reader;
console.log('ready');
for await (const line of createInterface({ input: process.stdin })) {
  const [verb, first, second] = line.split('\t');
  if (verb === 'open') {
    node ??= await aspen.connect(undefined, { defaults: '0.5' });
    reader = new Reader(node, first, second, await openStream(node, first, second));
  }
  console.log(verb === 'open' ? 'ok' : await reader?.run(verb, first, second).catch((error) => error.code ?? String(error)));
  if (first === 'close-node') node = undefined;
}
await node?.close();
