// Event logs. See types/event_log.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { bytes, count, nanoseconds, text } = require('../call.js');
const { refuseInDaemon } = require('../daemons/daemon_event.js');
const { openFold } = require('./fold.js');
const { count32, logId64, milliseconds, offset64, toRecord } = require('./log_values.js');
const { invoke, knownOptions } = require('../base/operation.js');
const { Reader } = require('../base/reader.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

/** @type {(aspen.Durability | undefined)[]} by their numbers in the engine */
const DURABILITIES = [undefined, 'synced', 'interval', 'memory'];
const BATCH_TIMEOUT_MS = 10_000;
const UNLIMITED_MS = 9e12;
const UNKNOWN_OFFSET = 2n ** 64n - 1n;

/** @type {(info: api.LogInfo) => aspen.EventLogInfo} */
const toInfo = (info) => ({
  name: info.name,
  id: info.id,
  first: info.first,
  end: info.end,
  bytes: Number(info.bytes),
  replicas: info.replicas,
  durability: DURABILITIES[info.durability] ?? 'synced',
  syncIntervalMs: info.syncIntervalNs / 1e6,
  ageMaxMs: info.ageMaxNs / 1e6 || null,
  recordsMax: Number(info.recordsMax) || null,
  bytesMax: Number(info.bytesMax) || null,
  leader: info.leader || null,
  nodes: info.nodes,
});

/** @type {(limit: number | null | undefined, what: string) => bigint} */
const retained = (limit, what) => BigInt(limit === null ? Number.MAX_SAFE_INTEGER : count(limit, what) ?? 0);

/** @type {(options: aspen.LogReadOptions) => [number, bigint, number, string]} */
function origin({ start, since, cursor }) {
  if ([start, since, cursor].filter((given) => given !== undefined).length > 1) {
    throw new TypeError('a read takes only one of start, since and cursor');
  }
  if (since !== undefined) return [api.LOG_FROM_TIME, 0n, milliseconds(since, 'since') * 1e6, ''];
  if (cursor !== undefined) return [api.LOG_FROM_CURSOR, 0n, 0, text(cursor, 'cursor')];
  if (start === undefined) return [api.LOG_FROM_FIRST, 0n, 0, ''];
  return start === 'end' ? [api.LOG_FROM_END, 0n, 0, ''] : [api.LOG_FROM_OFFSET, offset64(start, 'start'), 0, ''];
}

/** @implements {aspen.EventLog} */
class EventLog {
  #owner;

  /**
   * @param {Owner} owner
   * @param {string} name
   */
  constructor(owner, name) {
    this.#owner = owner;
    this.name = text(name, 'name');
  }

  /** @type {aspen.EventLog['append']} */
  async append(data, options) {
    return /** @type {bigint} only a producer's is null */ ((await this.appendMany([data], options)).offset);
  }

  /** @type {aspen.EventLog['appendMany']} */
  async appendMany(records, options) {
    if (typeof records === 'string' || ArrayBuffer.isView(records) || !records?.[Symbol.iterator]) {
      throw new TypeError('records must be an array or another iterable; append() takes a single record');
    }
    const { expectedOffset, producer = '', sequence, changedResend = '', logId, ...call } =
      knownOptions(options, 'expectedOffset', 'producer', 'sequence', 'changedResend', 'logId');
    if ((producer === '') !== (sequence === undefined)) throw new TypeError('give producer and sequence together');
    const done = await invoke(api.eventLogAppend, this.#owner.handle, call, this.name,
      Array.from(records, (data) => bytes(data, 'a record')), expectedOffset !== undefined,
      offset64(expectedOffset ?? 0n, 'expectedOffset'), text(producer, 'producer'),
      offset64(sequence ?? 0n, 'sequence'), logId64(logId), text(changedResend, 'changedResend'));
    const offset = done.offset === UNKNOWN_OFFSET ? null : done.offset;
    return { ...done, offset, records: Number(done.records), duplicates: Number(done.duplicates) };
  }

  /** @type {aspen.EventLog['read']} */
  read(options) {
    const opening = this.#open(options);
    return Object.assign(opening, { async *[Symbol.asyncIterator]() { yield* await opening; } });
  }

  /** @type {(options?: aspen.LogReadOptions) => Promise<aspen.Reader<aspen.EventRecord>>} */
  async #open(options) {
    const { follow = false, logId, timeoutMs, signal, ...from } =
      knownOptions(options, 'start', 'since', 'cursor', 'follow', 'logId');
    const { handle } = this.#owner;
    const reader = await invoke(api.eventLogRead, handle, { timeoutMs, signal }, this.name, ...origin(from), follow, 0,
      logId64(logId));
    const batchMs = follow ? undefined : timeoutMs ?? BATCH_TIMEOUT_MS;
    return new Reader(
      follow ? this.#owner : { handle, closed: false },  // a closed node must not look like the end of the log
      async (read) =>
        (await invoke(api.logReaderNext, reader, { ...read, timeoutMs: read.timeoutMs ?? batchMs })).map(toRecord),
      () => api.logReaderClose(reader),
      signal);
  }

  /** @type {aspen.EventLog['fold']} */
  fold(step, initial, options) {
    return openFold(this.#owner, this.name, step, initial, options);
  }

  /** @type {aspen.EventLog['configure']} */
  async configure(settings) {
    const { replicas, durability, syncIntervalMs, ageMaxMs, recordsMax, bytesMax, ...call } =
      knownOptions(settings, 'replicas', 'durability', 'syncIntervalMs', 'ageMaxMs', 'recordsMax', 'bytesMax');
    if (!DURABILITIES.includes(durability)) throw new RangeError('durability must be synced, interval or memory');
    return toInfo(await invoke(api.eventLogConfigure, this.#owner.handle, call, this.name,
      count32(replicas, 'replicas'), DURABILITIES.indexOf(durability), nanoseconds(syncIntervalMs, 'syncIntervalMs'),
      nanoseconds(ageMaxMs === null ? UNLIMITED_MS : ageMaxMs, 'ageMaxMs'), retained(recordsMax, 'recordsMax'),
      retained(bytesMax, 'bytesMax'), 0n));
  }

  /** @type {aspen.EventLog['info']} */
  async info(options) {
    return toInfo(await invoke(api.eventLogGet, this.#owner.handle, options, this.name));
  }

  /** @type {aspen.EventLog['trim']} */
  async trim(before, options) {
    const { logId, ...call } = knownOptions(options, 'logId');
    return toInfo(await invoke(api.eventLogTrim, this.#owner.handle, call, this.name, offset64(before, 'before'),
      logId64(logId)));
  }

  /** @type {aspen.EventLog['recover']} */
  async recover(options) {
    refuseInDaemon();
    const { timeNs, ...found } = await invoke(api.eventLogRecover, this.#owner.handle, options, this.name);
    return { ...found, time: timeNs ? new Date(timeNs / 1e6) : null };
  }

  /** @type {aspen.EventLog['delete']} */
  async delete(options) {
    await invoke(api.eventLogDelete, this.#owner.handle, options, this.name);
  }

  /** @type {aspen.EventLog['lastSequence']} */
  async lastSequence(producer, options) {
    const { handle } = this.#owner;
    return (await invoke(api.eventLogProducer, handle, options, this.name, text(producer, 'producer'))).sequence;
  }

  /** @type {aspen.EventLog['saveCursor']} */
  async saveCursor(cursor, offset, options) {
    const { logId, ...call } = knownOptions(options, 'logId');
    await invoke(api.eventLogCursorSave, this.#owner.handle, call, this.name, text(cursor, 'cursor'),
      offset64(offset, 'offset'), logId64(logId));
  }

  /** @type {aspen.EventLog['cursors']} */
  async cursors(options) {
    const all = await invoke(api.eventLogCursors, this.#owner.handle, options, this.name);
    return new Map(all.map(({ name, offset }) => [name, offset]));
  }

  /** @type {aspen.EventLog['deleteCursor']} */
  async deleteCursor(cursor, options) {
    await invoke(api.eventLogCursorDelete, this.#owner.handle, options, this.name, text(cursor, 'cursor'));
  }

  /** @type {aspen.EventLog['deleteCheckpoint']} */
  async deleteCheckpoint(checkpoint, options) {
    await invoke(api.foldCheckpointDelete, this.#owner.handle, options, this.name, text(checkpoint, 'checkpoint'));
  }
}

/** @type {(owner: Owner, options?: aspen.CallOptions) => Promise<aspen.EventLogInfo[]>} */
async function listEventLogs(owner, options) {
  /** @type {api.LogInfo[]} */
  const all = [];
  for (let before = -1; before < all.length;) {
    before = all.length;
    all.push(...await invoke(api.eventLogList, owner.handle, options, all.at(-1)?.name ?? ''));
  }
  return all.map(toInfo);
}

module.exports = { EventLog, listEventLogs };
