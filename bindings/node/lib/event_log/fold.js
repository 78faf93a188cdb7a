// Runs a program's function over a log. See types/fold.d.ts.
'use strict';

const { isDeepStrictEqual } = require('node:util');

const api = require('../generated/api_gen.js');
const { bytes, nanoseconds, text } = require('../call.js');
const { describe, receive } = require('../base/inbound.js');
const { logId64, offset64, toRecord } = require('./log_values.js');
const { invoke, knownOptions } = require('../base/operation.js');
const { Reader } = require('../base/reader.js');
const { warnOnce } = require('../base/warnings.js');
const { isExact } = require('../workflows/step_notes.js');
const { refuseGenerator, requireRun } = require('../base/generators.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

const POSITION_MAX = 2n ** 64n - 1n;

/**
 * Refuses what JSON would change silently, such as a Map.
 * @type {(state: unknown) => string}
 */
function encodeJson(state) {
  const json = JSON.stringify(state);
  if (json !== undefined && isDeepStrictEqual(JSON.parse(json), state)) return json;
  // Objects of different realms are never strictly equal, but their clones are.
  if (isExact(state) && isDeepStrictEqual(structuredClone(JSON.parse(json)), structuredClone(state))) return json;
  throw new TypeError('JSON would change the state; use plain objects and arrays, or pass encode and decode');
}

/** @type {(value: unknown, seen?: Set<unknown>) => boolean} */
function sharesObjects(value, seen = new Set()) {
  if (typeof value !== 'object' || value === null) return false;
  if (seen.has(value)) return true;
  seen.add(value);
  return Object.values(value).some((part) => sharesObjects(part, seen));
}

/** @type {(checkpoint: string) => (state: unknown) => string} */
const jsonEncoder = (checkpoint) => (state) => {
  const json = encodeJson(state);
  if (checkpoint && sharesObjects(state)) {
    const loss = 'an object that is in two places would come back as two copies; pass encode and decode';
    warnOnce('ASPEN_LOSSY_VALUE', `checkpoint ${checkpoint}`, 'shared', loss);
  }
  return json;
};

/** @type {(value: any) => boolean} */
const isThenable = (value) => typeof value?.then === 'function';

/** @param {Buffer} data */
const decodeJson = (data) => JSON.parse(String(data));

/** @type {(offset?: aspen.Offset) => bigint} */
function positionAfter(offset) {
  const position = offset === undefined ? 0n : offset64(offset, 'offset') + 1n;
  return position < POSITION_MAX ? position : POSITION_MAX;
}

/** @implements {aspen.FoldProgress} */
class Progress {
  #handle;

  /** @param {api.FoldHandle} handle */
  constructor(handle) {
    this.#handle = handle;
  }

  /** @type {aspen.FoldProgress['wait']} */
  async wait(offset, options) {
    const { logId, ...call } = knownOptions(options, 'logId');
    await invoke(api.foldWait, this.#handle, call, positionAfter(offset), false, logId64(logId));
  }

  /** @type {aspen.FoldProgress['checkpoint']} */
  async checkpoint(options) {
    return (await invoke(api.foldCheckpoint, this.#handle, options)).checkpointPosition;
  }

  /** @type {aspen.FoldProgress['info']} */
  async info(options) {
    const { skipped, skipReason, failure, checkpointError, ...positions } =
      await invoke(api.foldGet, this.#handle, options);
    return {
      ...positions,
      skipped: Number(skipped),
      skipReason: skipReason || null,
      failure: failure || null,
      checkpointError: checkpointError || null,
    };
  }

  close() {
    api.foldClose(this.#handle);
  }

  [Symbol.dispose]() {
    this.close();
  }
}

/**
 * @template S
 * @typedef {object} Reducer
 * @property {aspen.FoldFunction<S>} step
 * @property {(state: S) => aspen.Bytes} encode
 * @property {(data: Buffer) => S} decode
 * @property {(state: S) => S} copy
 * @property {boolean} skipErrors
 */

/**
 * @template S
 * @implements {aspen.Fold<S>}
 */
class Fold extends Progress {
  #owner;
  #handle;
  #reducer;
  #state;
  #damaged = false;  // a failed call may have left the state half changed

  /**
   * @param {Owner} owner
   * @param {string} name
   * @param {api.FoldHandle} handle
   * @param {Reducer<S>} reducer
   * @param {S} state
   */
  constructor(owner, name, handle, reducer, state) {
    super(handle);
    this.#owner = owner;
    this.#handle = handle;
    this.#reducer = reducer;
    this.#state = state;
    const fetch = async () => [await invoke(api.foldNext, handle, {})].filter((batch) => batch.length > 0);
    void receive(owner, `the fold of log ${name}`, fetch, (batch) => this.#run(batch)).then(() => this.close());
  }

  /** @param {api.FoldWork[]} batch */
  #run(batch) {
    const { step, encode, decode, skipErrors } = this.#reducer;
    let answer = bytes('', 'the answer');
    for (const work of batch) {
      try {
        if (work.kind === api.FOLD_STEP_APPLY) {
          const state = requireRun(step(this.#state, toRecord(work)), 'the function of a fold');
          if (isThenable(state)) throw new TypeError('the function of a fold must not return a promise');
          if (state !== undefined) this.#state = state;
        } else if (work.kind === api.FOLD_STEP_RESTORE) {
          this.#state = decode(work.data);
        } else {
          answer = bytes(encode(this.#state), 'the encoded state');
        }
      } catch (error) {
        this.#damaged = work.kind === api.FOLD_STEP_APPLY && !skipErrors;
        api.foldFail(this.#handle, work.id, describe(error));
        return;
      }
    }
    api.foldAnswer(this.#handle, batch[batch.length - 1].id, answer);
  }

  /** @type {aspen.Fold<S>['query']} */
  async query(read, options) {
    const { offset, local = false, ...call } = knownOptions(options, 'offset', 'local');
    await invoke(api.foldWait, this.#handle, call, positionAfter(offset), local, 0n);
    if (this.#damaged) await invoke(api.foldWait, this.#handle, call, POSITION_MAX, true, 0n);  // throws the reason
    return read(this.#state);
  }

  /** @type {aspen.Fold<S>['state']} */
  state(options) {
    return this.query(this.#reducer.copy, options);
  }

  /** @type {aspen.Fold<S>['watch']} */
  async watch(options) {
    const { offset, local = false, ...call } = knownOptions(options, 'offset', 'local');
    const watch = await invoke(api.foldWatchOpen, this.#handle, call, positionAfter(offset), local, 0n);
    return new Reader(
      this.#owner,
      async (read) => (await invoke(api.foldWatchNext, watch, read))
        .map(({ position, data }) => ({ state: this.#reducer.decode(data), position })),
      () => api.foldWatchClose(watch),
      call.signal);
  }
}

/**
 * @template S
 * @param {Owner} owner
 * @param {string} name
 * @param {aspen.FoldFunction<S>} step
 * @param {S} initial
 * @param {aspen.FoldOptions<S>} [options]
 * @returns {Promise<aspen.Fold<S>>}
 */
async function openFold(owner, name, step, initial, options) {
  if (typeof step !== 'function') throw new TypeError('a fold needs a function of the state and a record');
  refuseGenerator(step, 'the function of a fold');
  const { checkpoint = '', checkpointIntervalMs, start = 0n, logId, skipErrors = false, encode, decode, ...call } =
    knownOptions(options, 'checkpoint', 'checkpointIntervalMs', 'start', 'logId', 'skipErrors', 'encode', 'decode');
  if (!encode !== !decode) throw new TypeError('give encode and decode together');
  /** @type {(state: S) => S} */
  const copy = (state) =>
    (encode && decode ? decode(Buffer.from(bytes(encode(state), 'the encoded state'))) : structuredClone(state));
  const reducer = { step, encode: encode ?? jsonEncoder(checkpoint), decode: decode ?? decodeJson, copy, skipErrors };
  if (checkpoint) reducer.encode(initial);  // fail now, not at the first checkpoint
  const state = copy(initial);
  const handle = await invoke(api.foldOpen, owner.handle, call, name, text(checkpoint, 'checkpoint'),
    nanoseconds(checkpointIntervalMs, 'checkpointIntervalMs'), offset64(start, 'start'), skipErrors, logId64(logId));
  return new Fold(owner, name, handle, reducer, state);
}

module.exports = { Progress, openFold, positionAfter };
