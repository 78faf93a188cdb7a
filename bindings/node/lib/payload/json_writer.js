// Writes a value as JSON, or says which field would not arrive as it is. See docs/concepts/payloads.md.
//
// Most payloads hold only JSON's own types. One quick pass confirms that, and JSON.stringify writes them.
'use strict';

const { isAnyArrayBuffer, isBoxedPrimitive, isDate, isMap, isNativeError, isSet, isUint8Array } = require('node:util/types');
const { Mismatch, TooDeep, at, encodeError } = require('./payload_errors.js');
const { refuseOpaqueMessage } = require('./protobuf.js');
const { isObjectPrototype } = require('../base/realm.js');

const DEPTH_MAX = 256;
const DIGITS_MAX = 4300;
const LONE_SURROGATE = /\p{Surrogate}/u;

/**
 * The text of each received instant, which a Date cannot hold beyond milliseconds. It is passed on unchanged.
 * @type {WeakMap<Date, string>}
 */
const receivedInstants = new WeakMap();

/** @type {(value: any, depthLeft: number) => boolean} */
function isPlain(value, depthLeft) {
  if (typeof value === 'number') return Math.abs(value) <= Number.MAX_SAFE_INTEGER && !Object.is(value, -0);
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return true;
  if (typeof value !== 'object' || depthLeft === 0 || value.toJSON !== undefined) return false;
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) if (!isPlain(value[i], depthLeft - 1)) return false;
    return true;
  }
  if (!isObjectPrototype(Object.getPrototypeOf(value))) return false;
  for (const key in value) if (value[key] !== undefined && !isPlain(value[key], depthLeft - 1)) return false;
  return true;
}

/** @type {(text: string, what: string) => string} */
function writeText(text, what) {
  const index = text.search(LONE_SURROGATE);
  if (index >= 0) throw new Mismatch(`${what} has a lone surrogate at ${index}; correct it, or send bytes`);
  return JSON.stringify(text);
}

/** @type {(value: unknown) => string} */
function writeScalar(value) {
  switch (typeof value) {
    case 'string':
      return writeText(value, 'the text');
    case 'boolean':
      return String(value);
    case 'number':
      if (!Number.isFinite(value)) throw new Mismatch(`${value} has no JSON form; send null or text`);
      // In plain digits a large float would be read as an integer, and as another one.
      if (Math.abs(value) > Number.MAX_SAFE_INTEGER) return value.toExponential();
      return Object.is(value, -0) ? '-0' : String(value);
    case 'bigint':
      if (String(value < 0n ? -value : value).length <= DIGITS_MAX) return String(value);
      throw new Mismatch(`an integer has at most ${DIGITS_MAX} digits; send it as bytes`);
    default:
      throw new Mismatch(`${value === undefined ? value : `a ${typeof value}`} has no JSON form; send null instead`);
  }
}

/** @type {(date: Date) => string} */
function writeInstant(date) {
  const received = receivedInstants.get(date);
  if (received !== undefined && Date.parse(received) === date.getTime()) return `"${received}"`;
  if (date.getUTCFullYear() >= 1 && date.getUTCFullYear() <= 9999) return `"${date.toISOString()}"`;
  throw new Mismatch('a Date must be valid, and in the years 1 to 9999');
}

/**
 * Refuses an object whose contents are not in its own enumerable properties.
 * @type {(value: object, keys: string[]) => void}
 */
function requireRecord(value, keys) {
  if (isMap(value)) throw new Mismatch('a Map has no JSON form; send Object.fromEntries(map) or [...map]');
  if (isSet(value)) throw new Mismatch('a Set has no JSON form; send [...set]');
  const opaque = () => Object.prototype.toString.call(value) !== '[object Object]'
    || Object.entries(Object.getOwnPropertyDescriptors(Object.getPrototypeOf(value) ?? {}))
      .some(([name, { get }]) => get !== undefined && name !== '__proto__');
  if (isNativeError(value) || ArrayBuffer.isView(value) || (keys.length === 0 && opaque())) {
    const name = value.constructor?.name || 'this object';
    throw new Mismatch(`${name} has no JSON form; convert it to a plain object, an array or a Buffer`);
  }
}

/** @type {(given: any, depthLeft: number, key: string) => string} */
function write(given, depthLeft, key) {
  const standard = typeof given !== 'object' || isDate(given) || isUint8Array(given);
  const value = !standard && typeof given?.toJSON === 'function' ? given.toJSON(key) : given;
  if (value === null) return 'null';
  if (typeof value !== 'object') return writeScalar(value);
  if (isDate(value)) return writeInstant(value);
  if (isUint8Array(value)) return `"${Buffer.from(value).toString('base64')}"`;
  if (isAnyArrayBuffer(value)) return `"${Buffer.from(value).toString('base64')}"`;
  if (isBoxedPrimitive(value)) return writeScalar(value.valueOf());
  if (depthLeft === 0) throw new TooDeep(`nested more than ${DEPTH_MAX} levels deep, or circular`);
  /** @type {(step: string | number, item: unknown) => string} */
  const member = (step, item) => at(step, () => write(item, depthLeft - 1, String(step)), item);
  if (Array.isArray(value)) return `[${Array.from(value, (item, index) => member(index, item)).join(',')}]`;
  const keys = Object.keys(value);
  refuseOpaqueMessage(value);
  requireRecord(value, keys);
  const present = keys.filter((name) => value[name] !== undefined);
  return `{${present.map((name) => `${writeText(name, 'a key')}:${member(name, value[name])}`).join(',')}}`;
}

/** @type {(value: unknown) => string} */
function toJson(value) {
  if (isPlain(value, DEPTH_MAX)) {
    const json = JSON.stringify(value);
    if (!json.includes('\\ud')) return json;  // how it writes a lone surrogate
  }
  try {
    return write(value, DEPTH_MAX, '');
  } catch (error) {
    throw error instanceof Mismatch ? encodeError(error) : error;
  }
}

module.exports = { DEPTH_MAX, DIGITS_MAX, receivedInstants, requireRecord, toJson, writeInstant };
