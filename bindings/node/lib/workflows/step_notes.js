// Splits a step's value into data and notes on its types, and joins them again.
//
// The data is plain JSON, for the history and for other languages. Notes beside it say which of its values stand for
// something else. Values are numbered in the order of the document, and a note has its distance from the previous note.
// Rows repeat their notes, so the text is a table of the different ones, and then one character for each use:
//
//     [{ at: new Date(0) }, { at: new Date(1) }]        js:[[[3,{"is":"Date"}],[2,{"is":"Date"}]],"#$"]
'use strict';

const { isBoxedPrimitive, isDate, isMap, isProxy, isSet } = require('node:util/types');
const { DEPTH_MAX, receivedInstants, requireRecord } = require('../payload/json_writer.js');
const { rawBytes } = require('../payload/payload.js');
const { Mismatch, TooDeep, at } = require('../payload/payload_errors.js');
const { hasBaseClass, isObjectPrototype } = require('../base/realm.js');

/**
 * `is` names a reviver. `unset` has the places and names of the fields that are undefined, which the JSON leaves out.
 * `loss` with null `members` marks a scalar that toJSON() gave for an object. Only legacy/step_proxy.js reads the rest.
 * @typedef {{ is?: string, unset?: [number, string][], loss?: Loss }} Note
 */
/** @typedef {{ type: string, members: string[] | null, printable?: boolean }} Loss */
/** @typedef {[json: unknown, note?: Note | undefined, lost?: string | undefined]} Split `lost` says what does not come back */

// The types that a payload accepts too, but changes. Most steps that give undefined have no value that is used.
const RETYPED = ['Date', 'bigint', 'Buffer', 'Uint8Array', 'ArrayBuffer'];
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
 * @type {(value: any, depthLeft?: number) => boolean}
 */
function isExact(value, depthLeft = DEPTH_MAX) {
  if (typeof value !== 'object') return typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value);
  if (value === null) return true;
  if (depthLeft === 0 || isProxy(value)) return false;
  const list = Array.isArray(value);
  if (!(list ? hasBaseClass(value) : isObjectPrototype(Object.getPrototypeOf(value)))) return false;
  const members = Object.values(value);
  const named = list ? value.length : Object.getOwnPropertyNames(value).length;
  return members.length === named && Object.getOwnPropertySymbols(value).length === 0
    && members.every((member) => isExact(member, depthLeft - 1));
}

/** @type {(prototype: object | null) => boolean} whether it is that of all objects or arrays, in any realm */
const isRoot = (prototype) => prototype === null || Array.isArray(prototype) || isObjectPrototype(prototype);

/** @type {(value: object) => string} */
const typeOf = (value) => String(value.constructor?.name || 'object');

/** @type {(value: object, kept: object) => string | undefined} */
function lostProperty(value, kept) {
  const lost = Reflect.ownKeys(value).find((key) => !Object.hasOwn(kept, key));
  return lost === undefined ? undefined : `its property ${String(lost)} would be lost`;
}

/** @type {(value: object, json: unknown, is: string) => Split} */
const splitBuiltIn = (value, json, is) => (
  [json, { is }, typeOf(value) === is ? lostProperty(value, {}) : `the ${typeOf(value)} would come back as a ${is}`]);

/** @type {(value: any, key: string) => Split} */
function splitObject(value, key) {
  const source = typeof value.toJSON === 'function' ? value.toJSON(key) : value;
  if (!hasMembers(source) || isBoxedPrimitive(source)) {
    const loss = { type: typeOf(value), members: null, printable: true };
    const lost = `the ${loss.type} would come back as the result of its toJSON(), in a wrapper that === does not match`;
    return [hasMembers(source) ? source.valueOf() : source ?? null, { loss }, lost];
  }
  const list = Array.isArray(source);
  const entries = list ? [] : Object.entries(source);
  if (!list) requireRecord(source, Object.keys(source));
  const json = list ? Array.from(source) : Object.fromEntries(entries);
  const lost = isRoot(Object.getPrototypeOf(value))
    ? lostProperty(value, json)
    : `the ${typeOf(value)} would come back as plain data, without its class`;
  /** @type {Note} */
  const note = {};
  if (Object.getPrototypeOf(source) === null) note.is = 'bare';
  for (const [index, [name, field]] of entries.entries()) {
    if (field !== undefined) continue;
    (note.unset ??= []).push([index, name]);
    Reflect.deleteProperty(json, name);
  }
  return [json, note.is || note.unset ? note : undefined, lost];
}

/**
 * The outermost level of a value as toJson takes it, and the note that restores it.
 * @type {(value: any, key: string, splitRest: typeof splitObject) => Split}
 */
function split(value, key, splitRest) {
  if (value === undefined) return [null, { is: 'undefined' }];
  if (typeof value === 'bigint') return [value, { is: 'bigint' }];
  if (typeof value === 'number' && !Number.isFinite(value)) return [String(value), { is: 'number' }];
  if (typeof value === 'function') throw new Mismatch('a function has no JSON form; send null instead');
  if (typeof value !== 'object' || value === null) return [value];
  if (isDate(value)) return splitBuiltIn(value, value, 'Date');
  if (isBoxedPrimitive(value) && !Object.hasOwn(value, 'toJSON')) return [value.valueOf(), { is: 'boxed' }];
  const raw = rawBytes(value);
  if (raw) return [raw, { is: bytesType(value) }];
  const collection = isMap(value) ? 'Map' : isSet(value) ? 'Set' : '';
  if (collection && value.constructor.name === collection) return splitBuiltIn(value, [...value], collection);
  return splitRest(value, key);
}

/**
 * `notes` has the table and its uses, or is empty. `losses` has the first field for each kind of loss. `retyped` names
 * a type in the value that differs from its JSON form.
 * @type {(value: unknown, splitRest?: typeof splitObject) =>
 *   { json: unknown, notes: string, losses: Mismatch[], retyped: string | undefined }}
 */
function flatten(value, splitRest = splitObject) {
  /** @type {Map<string, number>} */
  const table = new Map();
  /** @type {Map<string, Mismatch>} */
  const losses = new Map();
  /** @type {(string | number)[]} */
  const path = [];
  let retyped;
  let uses = '';
  let distance = 0;
  /** @type {(item: unknown) => unknown} */
  function visit(item) {
    const [json, note, lost] = split(item, String(path.at(-1) ?? ''), splitRest);
    if (lost && !losses.has(lost)) losses.set(lost, path.reduceRight((loss, name) => loss.under(name), new Mismatch(lost)));
    distance++;
    if (note) {
      const entry = JSON.stringify([distance, note]);
      if (!table.has(entry)) table.set(entry, table.size);
      uses += String.fromCharCode(FIRST_CODE + Number(table.get(entry)));
      distance = 0;
      retyped ??= note.loss ? 'wrapper object' : RETYPED.find((type) => type === note.is);
    }
    if (!hasMembers(json)) return json;
    if (path.length === DEPTH_MAX) throw new TooDeep(`nested more than ${DEPTH_MAX} levels deep, or circular`);
    for (const name of keysOf(json)) {
      path.push(name);
      json[name] = at(name, visit, json[name]);
      path.pop();
    }
    return json;
  }
  const json = visit(value);
  return { json, notes: uses && `[${[...table.keys()]}],${JSON.stringify(uses)}`, losses: [...losses.values()], retyped };
}

/**
 * Some programs use such a value as the scalar, and others call its toJSON(). A String or Number object serves both.
 * @type {(data: unknown, loss: Loss) => unknown}
 */
const wrapped = (data, { members }) => (members === null ? Object.defineProperty(Object(data), 'toJSON', { value: () => data }) : data);

/** @type {(json: any, note: Note, wrap: typeof wrapped) => unknown} */
function revive(json, { is, unset, loss }, wrap) {
  let value = json;
  if (unset) {
    const entries = Object.entries(json);
    for (const [index, name] of unset) entries.splice(index, 0, [name, undefined]);
    value = Object.fromEntries(entries);
  }
  if (is) value = REVIVERS[is](value);
  return loss ? wrap(value, loss) : value;
}

/** @type {(value: unknown, table: [number, Note][], uses: string, wrap?: typeof wrapped) => unknown} */
function restore(value, table, uses, wrap = wrapped) {
  let used = 0;
  let distance = 0;
  /** @type {(json: unknown) => unknown} */
  function visit(json) {
    if (used === uses.length) return json;
    const [wanted, note] = table[uses.charCodeAt(used) - FIRST_CODE];
    const noted = ++distance === wanted;
    if (noted) [used, distance] = [used + 1, 0];
    if (hasMembers(json)) for (const name of keysOf(json)) json[name] = visit(json[name]);
    return noted ? revive(json, note, wrap) : json;
  }
  return visit(value);
}

module.exports = { flatten, isExact, isRoot, restore, splitObject };
