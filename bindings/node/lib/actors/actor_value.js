// Converts, copies and compares the values in an actor's fields.
'use strict';

const { isUnknown } = require('./actor_unknown.js');
const { isAnyArrayBuffer, isBoxedPrimitive, isDate, isMap, isSet, isUint8Array } = require('node:util/types');
const { DEPTH_MAX, receivedInstants, requireRecord, writeInstant } = require('../payload/json_writer.js');
const { Mismatch, TooDeep } = require('../payload/payload_errors.js');
const { hasBaseClass, isPlain } = require('../base/realm.js');

/** @typedef {(instance: object) => void} Check throws a Mismatch if its public fields may not be all of its state */

const OWN_FORMAT = 'define snapshot() and restore()';

/** @type {(this: object, key: string) => unknown} several times faster than reading the descriptor */
const getterOf = Reflect.get(Object.prototype, '__lookupGetter__');

/** @type {(value: unknown) => value is Record<PropertyKey, any>} */
const isObject = (value) => typeof value === 'object' && value !== null;

/** @type {(value: unknown) => boolean} */
const isScalar = (value) => typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean';

/** @type {(one: object, other: object) => boolean} */
const haveSameClass = (one, other) => Object.getPrototypeOf(one) === Object.getPrototypeOf(other)
  || ([isDate, isMap, isSet].some((is) => is(one) && is(other)) && hasBaseClass(one) && hasBaseClass(other));

/** @type {(value: unknown) => boolean} whether it is a function, or an instance of a class that is no container */
const hasBehaviour = (value) => typeof value === 'function'
  || (isObject(value) && !(isPlain(value) || isMap(value) || isSet(value) || isDate(value) || isUint8Array(value)));

/** @type {(key: PropertyKey, what: string) => Mismatch} */
const notSaved = (key, what) => new Mismatch(`${what} would not be saved; use an ordinary field of an object`).under(key);

/** @type {(list: any[], check: Check, depthLeft: number) => unknown[]} */
function listForm(list, check, depthLeft) {
  let form = list;
  for (let i = 0; i < list.length; i++) {
    const value = list[i];
    if (value === undefined) throw new Mismatch('undefined has no JSON form; use null instead').under(i);
    if (isScalar(value)) continue;
    const item = memberForm(i, value, check, depthLeft);
    if (item === value) continue;
    if (form === list) form = Array.from(list);
    form[i] = item;
  }
  // The result of String.match has properties too, but programs store it for its items.
  if (Object.values(list).length === list.length || ('index' in list && 'input' in list)) return form;
  throw notSaved(Object.keys(list)[list.length], 'a property of an array');
}

/** @type {(record: Record<string, any>, check: Check, depthLeft: number) => object} */
function recordForm(record, check, depthLeft) {
  let form = record;
  let count = 0;
  for (const key in record) {
    count++;
    if (getterOf.call(record, key)) throw notSaved(key, 'a getter');
    const value = record[key];
    if (isScalar(value)) continue;
    const item = memberForm(key, value, check, depthLeft);
    if (item === value) continue;
    if (form === record) form = { ...record };
    form[key] = item;
  }
  if (Object.getOwnPropertyNames(record).length <= count && Object.getOwnPropertySymbols(record).every(isUnknown)) return form;
  const hidden = Reflect.ownKeys(record).find((key) => (typeof key === 'symbol' ? !isUnknown(key) : !Object.keys(record).includes(key)));
  throw notSaved(hidden ?? '', 'a symbol or a property that is not enumerable');
}

/** @type {(key: string | number, value: unknown, check: Check, depthLeft: number) => unknown} */
function memberForm(key, value, check, depthLeft) {
  try {
    return jsonForm(value, check, depthLeft - 1);
  } catch (error) {
    throw error instanceof Mismatch ? error.under(key) : error;
  }
}

/**
 * What parsing the value's JSON would give, which is the value itself if it is plain JSON. A Set is a list of its items,
 * and a Map of its entries. Scalars without a JSON form are left for toJson to refuse.
 * @type {(value: any, check?: Check, depthLeft?: number) => any}
 */
function jsonForm(value, check = () => {}, depthLeft = DEPTH_MAX) {
  if (typeof value === 'bigint') return Number.isSafeInteger(Number(value)) ? Number(value) : value;
  if (typeof value === 'function') throw new Mismatch('a function would not be saved; make it a method');
  if (!isObject(value)) return value;
  if (depthLeft <= 0) throw new TooDeep(`nested more than ${DEPTH_MAX} levels deep, or circular`);
  if (isPlain(value)) return Array.isArray(value) ? listForm(value, check, depthLeft) : recordForm(value, check, depthLeft);
  if (isDate(value)) return writeInstant(value).slice(1, -1);
  if (isUint8Array(value) || isAnyArrayBuffer(value)) return Buffer.from(/** @type {any} */ (value)).toString('base64');
  if (typeof value.toJSON === 'function') {
    const json = value.toJSON();
    return jsonForm(json === value ? { ...value } : json, check, depthLeft);
  }
  if (isBoxedPrimitive(value)) return jsonForm(value.valueOf());
  if (isMap(value) || isSet(value) || Array.isArray(value)) return listForm([...value], check, depthLeft);
  requireRecord(value, Object.keys(value));
  check(value);
  return recordForm(Object.fromEntries(Object.entries(value)), check, depthLeft);
}

/**
 * A deep copy. An object whose contents are out of reach is used as it is, and added to `opaque`.
 * `hidesState` says that of an instance; by default any may have #private fields.
 * @type {(value: any, opaque?: object[], hidesState?: (instance: object) => boolean, copies?: Map<object, unknown>) => any}
 */
function copyOf(value, opaque = [], hidesState = hasBehaviour, copies = new Map()) {
  if (!isObject(value)) return value;
  if (copies.has(value)) return copies.get(value);
  if (isUint8Array(value)) return Uint8Array.prototype.slice.call(value);
  const builtIn = Object.prototype.toString.call(value) !== '[object Object]' && !Array.isArray(value);
  if (!isPlain(value) && ((builtIn && hasBehaviour(value)) || hidesState(value))) {
    opaque.push(value);
    return value;
  }
  const copy = isDate(value) ? new Date(value) : isMap(value) ? new Map() : isSet(value) ? new Set()
    : Array.isArray(value) ? new Array(value.length) : {};
  copies.set(value, copy);
  /** @type {(item: unknown) => unknown} */
  const inner = (item) => copyOf(item, opaque, hidesState, copies);
  if (isMap(copy)) for (const [key, item] of /** @type {any} */ (value)) copy.set(inner(key), inner(item));
  if (isSet(copy)) for (const item of /** @type {any} */ (value)) copy.add(inner(item));
  if (isDate(value) && isDate(copy) && receivedInstants.has(value)) receivedInstants.set(copy, `${receivedInstants.get(value)}`);
  for (const key of Reflect.ownKeys(value)) {
    if (key === 'length' && Array.isArray(value)) continue;
    const found = /** @type {PropertyDescriptor} */ (Object.getOwnPropertyDescriptor(value, key));
    if ('value' in found) Object.assign(found, { value: inner(found.value), writable: true, configurable: true });
    Object.defineProperty(copy, key, found);
  }
  return Object.setPrototypeOf(copy, Object.getPrototypeOf(value));
}

/** @type {(value: any) => string} */
function describeType(value) {
  if (value === null || value === undefined) return String(value);
  return isObject(value) ? value.constructor?.name ?? 'Object' : typeof value;
}

/** @type {(left: unknown, loaded: unknown) => Mismatch} */
function changed(left, loaded) {
  const [was, is] = [describeType(left), describeType(loaded)];
  return new Mismatch(was === is ? `the ${was} would be loaded with another value` : `${was} would be loaded as ${is}`);
}

/**
 * How `loaded` differs from what a call `left`. As in every payload, undefined is the same as an absent field.
 * `lenient` accepts what a schema does by the payload rule: toJSON() decides.
 * @type {(left: any, loaded: any, lenient?: boolean, outer?: object[]) => Mismatch | undefined}
 */
function difference(left, loaded, lenient = false, outer = []) {
  if (Object.is(left, loaded)) return undefined;
  if (typeof left !== 'object' || typeof loaded !== 'object' || left === null || loaded === null) return changed(left, loaded);
  const { constructor } = left;
  const common = constructor === loaded.constructor && (constructor === Object || constructor === Array);
  const plain = common || (isPlain(left) && isPlain(loaded) && Array.isArray(left) === Array.isArray(loaded));
  if (plain && lenient) return jsonDifference(left, loaded);
  if (!plain) {
    if (isUint8Array(left) && isUint8Array(loaded)) return Buffer.compare(left, loaded) ? changed(left, loaded) : undefined;
    if (!haveSameClass(left, loaded)) return changed(left, loaded);
    if (isDate(left)) return Object.is(left.getTime(), loaded.getTime()) ? undefined : changed(left, loaded);
    if (lenient && typeof left.toJSON === 'function') return difference(jsonForm(left), jsonForm(loaded), true);
  }
  if (outer.includes(left)) return undefined;
  outer.push(left);
  const found = !plain && (isMap(left) || isSet(left))
    ? difference([...left], [.../** @type {any} */ (loaded)], lenient, outer)
    : memberDifference(left, loaded, lenient, outer);
  outer.pop();
  return found;
}

/** @type {(left: any, loaded: any, lenient: boolean, outer: object[]) => Mismatch | undefined} */
function memberDifference(left, loaded, lenient, outer) {
  for (const key of new Set([...Reflect.ownKeys(left), ...Reflect.ownKeys(loaded)])) {
    if (typeof key === 'symbol' && isUnknown(key)) continue;
    const found = difference(left[key], loaded[key], lenient, outer);
    if (found) return found.under(key);
  }
  return undefined;
}

/**
 * The fast case of memberDifference. Requires: jsonForm has found no cycle and no hidden property in `left`.
 * @type {(left: any, loaded: any) => Mismatch | undefined}
 */
function jsonDifference(left, loaded) {
  if (Array.isArray(left)) {
    for (let i = 0; i < left.length || i < loaded.length; i++) {
      const found = Object.is(left[i], loaded[i]) ? undefined : difference(left[i], loaded[i], true);
      if (found) return found.under(i);
    }
    return undefined;
  }
  for (const key in left) {
    const value = left[key];
    const other = loaded[key];
    if (Object.is(value, other)) continue;
    const found = difference(value, other, true);
    if (found) return found.under(key);
  }
  for (const key in loaded) {
    if (!(key in left) && loaded[key] !== undefined) return changed(undefined, loaded[key]).under(key);
  }
  return undefined;
}

module.exports = { OWN_FORMAT, copyOf, difference, hasBehaviour, isObject, isPlain, jsonForm };
