// Records a step's value so that it comes back as it was.
//
// The data is plain JSON, for the history and for other languages. Notes beside it say which of its values stand for
// something else. Values are numbered in the order of the document, and a note has its distance from the previous note.
// Rows repeat their notes, so the text is a table of the different ones, and then one character for each use:
//
//     [{ at: new Date(0) }, { at: new Date(1) }]        js:[[[3,{"is":"Date"}],[2,{"is":"Date"}]],"#$"]
'use strict';

const { isBoxedPrimitive, isDate, isMap, isProxy, isSet, isUint8Array } = require('node:util/types');
const { decodeValue, encodeValue } = require('../jobs/job_attempt.js');
const { DEPTH_MAX, receivedInstants, requireRecord } = require('../payload/json_writer.js');
const { rawBytes } = require('../payload/payload.js');
const { Mismatch, TooDeep, at, encodeError } = require('../payload/payload_errors.js');
const { copies, guard, lossOf, totalLossOf } = require('./step_copy.js');

/**
 * `is` names a reviver. `unset` has the places and names of the fields that are undefined, which the JSON leaves out.
 * @typedef {{ is?: string, unset?: [number, string][], loss?: import('./step_copy.js').Loss | undefined }} Note
 */

const PREFIX = 'js:';  // a worker in another language may have recorded the step
const TEXT_BYTES_MAX = 64 * 1024;
const FIRST_CODE = '#'.charCodeAt(0);
const VIEWS = [DataView, Int8Array, Uint8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array,
  Float32Array, Float64Array, BigInt64Array, BigUint64Array];

/** @type {(data: string | Buffer) => Buffer} */
const toBuffer = (data) => (typeof data === 'string' ? Buffer.from(data, 'base64') : data);

/** @type {(data: string | Buffer) => ArrayBuffer} */
const toArrayBuffer = (data) => new Uint8Array(toBuffer(data)).buffer;

/** @type {Record<string, (json: any) => unknown>} */
const REVIVERS = {
  undefined: () => undefined,
  number: Number,
  bigint: BigInt,
  boxed: Object,
  bare: (fields) => Object.setPrototypeOf(fields, null),
  Map: (entries) => new Map(entries),
  Set: (items) => new Set(items),
  Date(text) {
    const date = new Date(text);
    receivedInstants.set(date, text);
    return date;
  },
  Buffer: toBuffer,
  ArrayBuffer: toArrayBuffer,
  Float16Array(data) {
    const View = Reflect.get(globalThis, 'Float16Array');
    if (View === undefined) throw new TypeError('a step has recorded a Float16Array; run this workflow on Node.js 24 or newer');
    return new View(toArrayBuffer(data));
  },
  ...Object.fromEntries(VIEWS.map((View) => [
    View.name, (/** @type {string} */ data) => Reflect.construct(View, [toArrayBuffer(data)])])),
};

/** @type {(value: any) => string} */
function bytesType(value) {
  if (!ArrayBuffer.isView(value)) return 'ArrayBuffer';
  const type = Reflect.get(value, Symbol.toStringTag);
  return Buffer.isBuffer(value) || !Object.hasOwn(REVIVERS, type) ? 'Buffer' : type;
}

/** @type {(value: unknown) => value is Record<string, any>} */
const hasMembers = (value) => typeof value === 'object' && value !== null && !isDate(value) && !ArrayBuffer.isView(value);

/** @type {(json: Record<string, any>) => Iterable<string | number>} */
const keysOf = (json) => (Array.isArray(json) ? json.keys() : Object.keys(json));

/**
 * Most values need no note, and this finds that out several times faster than `flatten`.
 * @type {(value: any, depthLeft: number) => boolean}
 */
function isExact(value, depthLeft) {
  if (typeof value !== 'object') return typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value);
  if (value === null) return true;
  if (depthLeft === 0 || isProxy(value)) return false;
  const list = Array.isArray(value);
  if (Object.getPrototypeOf(value) !== (list ? Array.prototype : Object.prototype)) return false;
  const members = Object.values(value);
  const named = list ? value.length : Object.getOwnPropertyNames(value).length;
  return members.length === named && Object.getOwnPropertySymbols(value).length === 0
    && members.every((member) => isExact(member, depthLeft - 1));
}

/** @type {(value: any, key: string) => [json: unknown, note?: Note]} */
function splitObject(value, key) {
  const copy = copies.get(value);
  const source = copy ? copy.data : typeof value.toJSON === 'function' ? value.toJSON(key) : value;
  if (!hasMembers(source) || isBoxedPrimitive(source)) {
    return [hasMembers(source) ? source.valueOf() : source ?? null, { loss: copy?.loss ?? totalLossOf(value, source) }];
  }
  const list = Array.isArray(source);
  const entries = list ? [] : Object.entries(source);
  if (!list) requireRecord(source, Object.keys(source));
  const json = list ? Array.from(source) : Object.fromEntries(entries);
  /** @type {Note} */
  const note = { loss: copy?.loss ?? lossOf(value, json) };
  if (Object.getPrototypeOf(source) === null) note.is = 'bare';
  for (const [index, [name, field]] of entries.entries()) {
    if (field !== undefined) continue;
    (note.unset ??= []).push([index, name]);
    Reflect.deleteProperty(json, name);
  }
  return note.loss || note.is || note.unset ? [json, note] : [json];
}

/**
 * The outermost level of a value as toJson takes it, and the note that restores it.
 * @type {(value: any, key: string) => [json: unknown, note?: Note]}
 */
function split(value, key) {
  if (value === undefined) return [null, { is: 'undefined' }];
  if (typeof value === 'bigint') return [value, { is: 'bigint' }];
  if (typeof value === 'number' && !Number.isFinite(value)) return [String(value), { is: 'number' }];
  if (typeof value === 'function') throw new Mismatch('a function has no JSON form; send null instead');
  if (typeof value !== 'object' || value === null) return [value];
  if (isDate(value)) return [value, { is: 'Date' }];
  if (isBoxedPrimitive(value)) return [value.valueOf(), { is: 'boxed' }];
  const raw = rawBytes(value);
  if (raw) return [raw, { is: bytesType(value) }];
  const collection = isMap(value) ? 'Map' : isSet(value) ? 'Set' : '';
  if (collection && value.constructor.name === collection) return [[...value], { is: collection }];
  return splitObject(value, key);
}

/** @type {(value: unknown) => [json: unknown, text: string]} */
function flatten(value) {
  /** @type {Map<string, number>} */
  const table = new Map();
  let uses = '';
  let distance = 0;
  /** @type {(item: unknown, key: string, depthLeft: number) => unknown} */
  function visit(item, key, depthLeft) {
    const [json, note] = split(item, key);
    distance++;
    if (note) {
      const entry = JSON.stringify([distance, note]);
      if (!table.has(entry)) table.set(entry, table.size);
      uses += String.fromCharCode(FIRST_CODE + Number(table.get(entry)));
      distance = 0;
    }
    if (!hasMembers(json)) return json;
    if (depthLeft === 0) throw new TooDeep(`nested more than ${DEPTH_MAX} levels deep, or circular`);
    for (const name of keysOf(json)) json[name] = at(name, (one) => visit(one, String(name), depthLeft - 1), json[name]);
    return json;
  }
  const json = visit(value, '', DEPTH_MAX);
  const text = uses && `${PREFIX}[[${[...table.keys()]}],${JSON.stringify(uses)}]`;
  if (Buffer.byteLength(text) <= TEXT_BYTES_MAX) return [json, text];
  throw new Mismatch(`its types take more than ${TEXT_BYTES_MAX} bytes to record; return plain data, or use \`returns\``);
}

/** @type {(value: unknown) => [data: Uint8Array, json: boolean, text: string]} */
function encodeStepValue(value) {
  // As everywhere, whole bytes come back as a Buffer, which is a Uint8Array too.
  if (isUint8Array(value) || isExact(value, DEPTH_MAX)) return [...encodeValue(value), ''];
  try {
    const [json, text] = flatten(value);
    return [...encodeValue(json), text];
  } catch (error) {
    throw error instanceof Mismatch ? encodeError(error) : error;
  }
}

/** @type {(json: any, note: Note, step: string) => unknown} */
function revive(json, { is, unset, loss }, step) {
  let value = json;
  if (unset) {
    const entries = Object.entries(json);
    for (const [index, name] of unset) entries.splice(index, 0, [name, undefined]);
    value = Object.fromEntries(entries);
  }
  if (is) value = REVIVERS[is](value);
  return loss ? guard(value, loss, step) : value;
}

/** @type {(recorded: { data: Buffer, json: boolean, text: string }, step: string) => unknown} */
function decodeStepValue(recorded, step) {
  const value = decodeValue(recorded);
  if (!recorded.text.startsWith(PREFIX)) return value;
  /** @type {[[number, Note][], string]} */
  const [table, uses] = JSON.parse(recorded.text.slice(PREFIX.length));
  let used = 0;
  let distance = 0;
  /** @type {(json: unknown) => unknown} */
  function visit(json) {
    if (used === uses.length) return json;
    const [wanted, note] = table[uses.charCodeAt(used) - FIRST_CODE];
    const noted = ++distance === wanted;
    if (noted) [used, distance] = [used + 1, 0];
    if (hasMembers(json)) for (const name of keysOf(json)) json[name] = visit(json[name]);
    return noted ? revive(json, note, step) : json;
  }
  return visit(value);
}

module.exports = { decodeStepValue, encodeStepValue };
