// The event bus. See types/bus.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { count, text } = require('../call.js');
const { callOptions, choice, whole, withNumbers } = require('./channel.js');
const { parse } = require('../payload/json_reader.js');
const { invoke, knownOptions } = require('../base/operation.js');
const { Reader } = require('../base/reader.js');
const { encode } = require('../rpc/rpc.js');

/** @import { BusEmitOptions, BusEvent, BusOptions, BusPollOptions, BusReadOptions, CallOptions } from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

const OVERFLOWS = ['block', 'fail', 'drop_oldest', 'drop_newest'];  // by their numbers in aspen.h
const READ_OPTIONS = ['cursor', 'filter', 'skipRemoved'];

/** @type {(event: api.BusEvent) => BusEvent} */
function toEvent({ data, shard, offset, timeMs, cursor }) {
  return { value: parse(data), data, shard, offset: Number(offset), timeMs: Number(timeMs), cursor };
}

/** @type {(options: BusPollOptions) => [string, string, number, boolean]} */
function readArguments({ cursor, filter = '', limit, skipRemoved }) {
  const json = typeof filter === 'string' ? filter : Buffer.from(encode(filter)[0]).toString();
  return [text(cursor ?? '', 'cursor'), text(json, 'filter'), whole('limit', count(limit, 'limit')), Boolean(skipRemoved)];
}

class Bus {
  #owner;
  #handle;
  #closed = false;

  /**
   * @param {Owner} owner
   * @param {api.BusHandle} handle
   */
  constructor(owner, handle) {
    this.#owner = owner;
    this.#handle = handle;
  }

  /** @type {(event: unknown, options?: BusEmitOptions) => Promise<void>} */
  emit(event, options) {
    return this.emitBatch([event], options);
  }

  /** @type {(events: Iterable<unknown>, options?: BusEmitOptions) => Promise<void>} */
  async emitBatch(events, options) {
    const { key, sequence, ...call } = knownOptions(options, 'key', 'sequence');
    if (typeof events === 'string' || ArrayBuffer.isView(events) || !events?.[Symbol.iterator]) {
      throw new TypeError('events must be an array or another iterable; emit() takes a single event');
    }
    const texts = Array.from(events, (event) => {
      if (event === undefined) throw new TypeError('an event must be a JSON value, not undefined');
      return encode(event)[0];
    });
    await invoke(api.busEmit, this.#handle, call, texts, text(key ?? '', 'key'), BigInt(count(sequence, 'sequence') ?? 0));
  }

  /** @param {CallOptions} [options] */
  async flush(options) {
    await invoke(api.busFlush, this.#handle, options);
  }

  /** @param {BusPollOptions} [options] */
  async poll(options) {
    const given = knownOptions(options, ...READ_OPTIONS, 'limit');
    const records = await invoke(api.busPoll, this.#handle, callOptions(given), ...readArguments(given));
    const { cursor, more } = /** @type {api.BusEvent} */ (records.pop());
    return { events: records.map(toEvent), cursor, more };
  }

  /** @param {BusReadOptions} [options] */
  async subscribe(options) {
    const given = knownOptions(options, ...READ_OPTIONS);
    const handle = await invoke(api.busSubscribe, this.#handle, callOptions(given), ...readArguments(given));
    const bus = this;  // the reader holds it, or the garbage collector would close it
    const owner = { handle: this.#owner.handle, get closed() { return bus.#closed || bus.#owner.closed; } };
    return new Reader(owner, async (read) => (await invoke(api.busSubscriptionNext, handle, read)).map(toEvent),
      () => api.busSubscriptionClose(handle), given.signal);
  }

  /** @param {CallOptions} [options] */
  async statistics(options) {
    return withNumbers(await invoke(api.busStatistics, this.#handle, options));
  }

  close() {
    this.#closed = true;
    api.busClose(this.#handle);
  }

  [Symbol.dispose]() {
    this.close();
  }
}

/** @type {(owner: Owner, name: string, options?: BusOptions) => Promise<Bus>} */
async function openBus(owner, name, options) {
  const given = knownOptions(options, 'url', 'shards', 'eventsMax', 'overflow', 'bufferBytes', 'nonceFile');
  return new Bus(owner, await invoke(
    api.busOpen, owner.handle, callOptions(given), text(name, 'name'), text(given.url ?? '', 'url'),
    whole('shards', given.shards), BigInt(whole('eventsMax', given.eventsMax, Number.MAX_SAFE_INTEGER)),
    choice('overflow', given.overflow ?? 'block', OVERFLOWS), BigInt(whole('bufferBytes', given.bufferBytes)),
    text(given.nonceFile ?? '', 'nonceFile')));
}

module.exports = { openBus };
