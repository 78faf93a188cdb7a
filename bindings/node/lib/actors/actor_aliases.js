// Finds the mutable objects that an actor's state holds twice. JSON stores a copy for each place, so after a load a change
// through one place would no longer show in the other.
'use strict';

const { isMap, isSet, isAnyArrayBuffer, isBoxedPrimitive, isUint8Array } = require('node:util/types');
const { isObject, isPlain } = require('./actor_value.js');
const { DEPTH_MAX } = require('../payload/json_writer.js');

/** @typedef {{ parent: Place | undefined, step: string | number }} Place */
/** @typedef {{ field: string, first: Place, second: Place }} Alias `field` has the second place */

/** @type {(value: any) => any} a Map or a Set is stored as a list */
const membersOf = (value) => (isMap(value) || isSet(value) ? [...value] : value);

/** @type {(value: any) => boolean} whether it is stored as one string or number, as a Date is */
const isSingleValue = (value) => isUint8Array(value) || isAnyArrayBuffer(value) || isBoxedPrimitive(value)
  || (typeof value.toJSON === 'function' && !isObject(value.toJSON()));

/** @type {(fields: Record<string, unknown>) => Alias[]} */
function findAliases(fields) {
  /** @type {Map<object, Place>} */
  const seen = new Map();
  /** @type {Alias[]} */
  const aliases = [];
  let field = '';

  /** @type {(value: any, place: Place, depthLeft: number) => void} */
  function visit(value, place, depthLeft) {
    const first = seen.get(value);
    if (first === undefined) {
      seen.set(value, place);
    } else if (!Object.isFrozen(value) || isMap(value) || isSet(value)) {
      if (!isSingleValue(value)) aliases.push({ field, first, second: place });
      return;
    }
    const plain = isPlain(value);
    if (depthLeft === 0 || typeof value.toJSON === 'function' || (!plain && isSingleValue(value))) return;
    const members = plain ? value : membersOf(value);
    if (Array.isArray(members)) {
      for (let step = 0; step < members.length; step++) {
        if (isObject(members[step])) visit(members[step], { parent: place, step }, depthLeft - 1);
      }
    } else {
      for (const step of Object.keys(members)) {
        if (isObject(members[step])) visit(members[step], { parent: place, step }, depthLeft - 1);
      }
    }
  }

  for (field of Object.keys(fields)) {
    if (isObject(fields[field])) visit(fields[field], { parent: undefined, step: field }, DEPTH_MAX);
  }
  return aliases;
}

/**
 * Those of the aliases that are two objects in `loaded`.
 * @type {(aliases: Alias[], loaded: object) => Alias[]}
 */
function splitIn(aliases, loaded) {
  /** @type {Map<Place, any>} so that a Map becomes a list only once */
  const members = new Map();
  /** @type {(place: Place) => unknown} */
  const valueAt = ({ parent, step }) => {
    if (parent === undefined) return Reflect.get(loaded, step);
    if (!members.has(parent)) members.set(parent, membersOf(valueAt(parent)));
    return members.get(parent)?.[step];
  };
  return aliases.filter(({ first, second }) => {
    const [one, other] = [valueAt(first), valueAt(second)];
    return isObject(one) && isObject(other) && one !== other;
  });
}

/** @type {(place: Place) => string} */
function pathOf({ parent, step }) {
  if (parent === undefined) return String(step);
  return pathOf(parent) + (typeof step === 'number' ? `[${step}]` : `.${step}`);
}

/** @type {(alias: Alias) => TypeError} */
const aliasError = ({ first, second }) => new TypeError(`the fields ${pathOf(first)} and ${pathOf(second)} are one object, `
  + 'and would load as two; store it once and refer to it by a key, or store a copy');

module.exports = { aliasError, findAliases, splitIn };
