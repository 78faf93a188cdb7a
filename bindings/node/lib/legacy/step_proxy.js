// Stands in for the part of a step's value that cannot be recorded, such as an instance of a class. Only the
// row `loss_checks` of release 0.3 leads here.
//
// Many programs ignore such a value or read only its data. So it is refused only where it would behave differently.
'use strict';

const { dirname } = require('node:path');

const { callerOf } = require('./caller.js');
const { isRoot, splitObject } = require('../workflows/step_notes.js');

/**
 * What a copy lacks. `type` is the name of its class, or '' if it has none. `members` are its methods, getters and hidden
 * fields, or null if toJSON replaced the whole object. `printable` says that String() gave the same as toJSON.
 * @typedef {import('../workflows/step_notes.js').Loss} Loss
 */

// `await` and JSON.stringify look for these in every object.
const PROBED = ['then', 'toJSON'];

/** @type {WeakMap<object, { loss: Loss, data: unknown }>} so that a later step can return a copy */
const copies = new WeakMap();

/** @type {(value: object) => string} */
const typeOf = (value) => (isRoot(Object.getPrototypeOf(value)) ? '' : String(value.constructor?.name || 'object'));

/**
 * What `value` loses if only `data` is kept, which is an array or a plain object, and the fields that are `unset`.
 * @type {(value: object, data: any, unset?: [number, string][]) => Loss | undefined}
 */
function lossOf(value, data, unset = []) {
  const type = typeOf(value);
  const keys = Reflect.ownKeys(value);
  for (let next = Object.getPrototypeOf(value); !isRoot(next); next = Object.getPrototypeOf(next)) {
    keys.push(...Reflect.ownKeys(next));
  }
  const lost = keys.filter((key) => (Array.isArray(data) ? !(key in data) : !Object.hasOwn(data, key)))
    .filter((key) => !unset.some(([, name]) => name === key));
  if (type === '' && lost.length === 0) return undefined;
  return { type, members: [...new Set(lost.map(String))].filter((name) => !PROBED.includes(name)) };
}

/** @type {(value: object, json: unknown) => Loss} */
function totalLossOf(value, json) {
  return { type: typeOf(value), members: null, printable: typeof value.toString === 'function' && String(value) === json };
}

/** @type {typeof splitObject} also notes what is lost */
function splitGuarded(value, key) {
  const copy = copies.get(value);
  const [json, note] = splitObject(copy ? { toJSON: () => copy.data } : value, key);
  const loss = copy?.loss ?? (note?.loss ? totalLossOf(value, json) : lossOf(value, json, note?.unset));
  return [json, loss ? { ...note, loss } : note];
}

/** @type {(step: string, loss: Loss, what: string) => never} */
function refuse(step, { type }, what) {
  throw new TypeError(`the value of step ${JSON.stringify(step)} is recorded as data, so ${what} of its ${type || 'object'} `
    + 'is lost; return plain data from the step, or rebuild the object with the option `returns`');
}

/** @type {(data: unknown, loss: Loss, step: string) => object} */
function replaced(data, loss, step) {
  /** @type {(hint?: string) => unknown} */
  const print = (hint) => (loss.printable && hint !== 'number' ? data : refuse(step, loss, 'the conversion'));
  /** @type {Record<string | symbol, unknown>} */
  const kept = { then: undefined, toJSON: () => data, toString: print, [Symbol.toPrimitive]: print };
  /** @type {(key: string | symbol) => unknown} a program may use the value as the text that it is recorded as */
  function memberOfText(key) {
    if (typeof data !== 'string' || !(key in Object(data))) refuse(step, loss, `the member ${String(key)}`);
    const member = Reflect.get(Object(data), key);
    return typeof member === 'function' ? member.bind(data) : member;
  }
  return new Proxy({ json: data }, {
    get: (_, key) => (Object.hasOwn(kept, key) ? kept[key] : memberOfText(key)),
    getPrototypeOf: () => refuse(step, loss, 'the class'),
    ownKeys: () => refuse(step, loss, 'the content'),
  });
}

/**
 * Libraries test the class of whatever they are given, such as with `instanceof Date`. They see plain data.
 * @type {(trap: Function) => boolean}
 */
function byLibrary(trap) {
  const place = callerOf(trap);
  return place.includes('/node_modules/') || place.startsWith(dirname(__dirname));
}

/** @type {(data: object, loss: Loss, step: string) => object} */
function partial(data, loss, step) {
  let enumerating = false;  // for...in asks for the keys, and directly afterwards for the prototype
  /** @type {(key: string | symbol, trap: Function) => void} */
  const use = (key, trap) => {
    if (Object.hasOwn(data, key) || !loss.members?.includes(String(key)) || byLibrary(trap)) return;
    refuse(step, loss, `the member ${String(key)}`);
  };
  return new Proxy(data, {
    get: function get(target, key, receiver) {
      use(key, get);
      return Reflect.get(target, key, receiver);
    },
    has: function has(target, key) {
      use(key, has);
      return key in target;
    },
    ownKeys(target) {
      enumerating = true;
      return Reflect.ownKeys(target);
    },
    getOwnPropertyDescriptor(target, key) {
      enumerating = false;
      return Reflect.getOwnPropertyDescriptor(target, key);
    },
    getPrototypeOf: function getPrototypeOf(target) {
      if (loss.type !== '' && !enumerating && !byLibrary(getPrototypeOf)) refuse(step, loss, 'the class');
      enumerating = false;
      return Object.getPrototypeOf(target);
    },
  });
}

/** @type {(data: any, loss: Loss, step: string) => object} */
function guard(data, loss, step) {
  const copy = loss.members === null ? replaced(data, loss, step) : partial(data, loss, step);
  copies.set(copy, { loss, data });
  return copy;
}

module.exports = { guard, splitGuarded };
