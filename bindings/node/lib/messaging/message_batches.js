// Fetches a subscription's messages for its Reader.
//
// The engine's default batch is small, so that a reader that slows down is not taken for frozen. A fast reader gets
// larger ones. They are handed on in parts of the default size, between which an ack shows the engine its progress.
'use strict';

const api = require('../generated/api_gen.js');
const native = /** @type {{ readRuns: ReadRuns }} */ (require('../native.js'));
const { invoke } = require('../base/operation.js');

/** @import { CallOptions } from '../index.js' */
/**
 * @typedef {(handle: api.SubscriptionHandle, tag: number, timeoutNs: number, countMax: number) =>
 *   Promise<Runs>} ReadRuns
 * @typedef {[number, string, Buffer, string, bigint, bigint, bigint, number, Record<string, string> | undefined,
 *   Buffer, string]} Run see src/channel.cc
 */
/** @typedef {unknown[]} Runs the fields of runs, one after the other */

const RUN_FIELDS = 11;
const PART_COUNT = 32;  // the engine's largest default batch
const COUNT_MAX = 1024;
const QUICK_MS = 50;  // a batch that took less is followed by a larger one
const PROGRESS_MS = 100;

/**
 * @template T
 * @param {Runs} runs
 * @param {(message: api.ChannelMessage) => T} convert
 * @returns {Generator<T[], undefined>}
 */
function* partsOf(runs, convert) {
  let part = [];
  for (let at = 0; at < runs.length; at += RUN_FIELDS) {
    const [count, channel, all, publisher, session, first, lost, kind, given, cause, error] =
      /** @type {Run} */ (runs.slice(at, at + RUN_FIELDS));
    const { buffer, byteOffset, length } = all;
    let sequence = first;
    for (let i = 0, offset = byteOffset, entry = length - count * 8; i < count; i++, entry += 8) {
      let data = all;
      if (count > 1) {
        const size = all.readUInt32LE(entry);
        const rise = all.readUInt32LE(entry + 4);
        data = Buffer.from(buffer, offset, size);
        offset += (size + 7) & ~7;
        sequence += rise === 1 ? 1n : BigInt(rise);
      }
      const missed = i === 0 ? lost : 0n;
      const headers = given ?? {};
      part.push(convert({ channel, data, publisher, session, sequence, missed, kind, headers, cause, error }));
      if (part.length < PART_COUNT) continue;
      yield part;
      part = [];
    }
  }
  if (part.length > 0) yield part;
}

/**
 * @template T
 * @param {api.SubscriptionHandle} handle
 * @param {(message: api.ChannelMessage) => T} convert
 * @param {boolean} limited then batches stay small, because they would escape the queue's limits or its queue group
 * @returns {(options: CallOptions) => Promise<T[]>}
 */
function messageBatches(handle, convert, limited) {
  let parts = partsOf([], convert);
  let count = 0;  // of the last batch
  let fetchedAt = 0;
  let reportedAt = 0;
  return async (options) => {
    let part = parts.next().value;
    const now = performance.now();
    if (part === undefined) {
      const grows = !limited && count >= PART_COUNT && now - fetchedAt < QUICK_MS;
      const runs = await invoke(native.readRuns, handle, options, grows ? Math.min(2 * count, COUNT_MAX) : 0);
      fetchedAt = reportedAt = performance.now();
      count = 0;
      parts = partsOf(runs, convert);
      part = parts.next().value ?? [];
    } else if (now - reportedAt >= PROGRESS_MS) {
      reportedAt = now;
      invoke(api.subscriptionAck, handle, undefined).catch(() => {});  // the next fetch reports the cause
    }
    count += part.length;
    return part;
  };
}

module.exports = { messageBatches };
