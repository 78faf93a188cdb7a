// Guesses what the values in an actor's fields are. Their classes' source text shows whether they have #private fields.
'use strict';

const { isMap, isSet, isUint8Array } = require('node:util/types');
const values = require('../actors/actor_value.js');
const { Mismatch } = require('../payload/payload_errors.js');

const { hasBehaviour, isObject, isPlain } = values;

// A use of a #private field, its declaration, and its use after TypeScript or esbuild turned it into a WeakMap.
const PRIVATE_USE = /\bthis\.(#[\w$]+)(?![\w$]|\s*\()/;
const PRIVATE_DECLARATION = /[{};\n]\s*(#[\w$]+)\s*[=;\n](?=[^]*\.\1(?![\w$]|\s*\())/;
const COMPILED_USE = /(?:PrivateFieldGet\)?|__privateGet)\(this, ([\w$]+)(?:, "f")?\)/;

/** @type {WeakMap<object, boolean>} by prototype */
const privateClasses = new WeakMap();

/** @type {(value: any, seen?: Set<unknown>) => boolean} */
function isData(value, seen = new Set()) {
  if (hasBehaviour(value)) return false;
  if (!isObject(value) || seen.has(value) || isUint8Array(value)) return true;
  seen.add(value);
  return (isMap(value) || isSet(value) ? [...value] : Object.values(value)).every((item) => isData(item, seen));
}

/** @type {(value: unknown, seen?: Set<unknown>) => boolean} whether JSON brings its types back without a schema */
function keepsTypes(value, seen = new Set()) {
  if (typeof value === 'bigint') return !Number.isSafeInteger(Number(value));
  if (!isObject(value) || seen.has(value)) return true;
  seen.add(value);
  return (Array.isArray(value) || isPlain(value)) && Object.values(value).every((item) => keepsTypes(item, seen));
}

/** @type {(Class: unknown, patterns: RegExp[]) => string | undefined} */
function privateFieldOf(Class, patterns) {
  if (typeof Class !== 'function') return undefined;
  const source = Function.prototype.toString.call(Class);
  return patterns.map((pattern) => pattern.exec(source)?.[1]).find(Boolean)
    ?? privateFieldOf(Object.getPrototypeOf(Class), patterns);
}

/** @type {(instance: object) => boolean} */
function hasPrivateFields(instance) {
  const prototype = Object.getPrototypeOf(instance);
  if (!privateClasses.has(prototype)) {
    privateClasses.set(prototype, Boolean(privateFieldOf(prototype.constructor, [PRIVATE_USE, COMPILED_USE])));
  }
  return Boolean(privateClasses.get(prototype));
}

/** @param {object} instance */
function refusePrivateFields(instance) {
  if (hasPrivateFields(instance)) throw new Mismatch('its #private fields would not be saved; give its class a toJSON()');
}

/** @type {(value: unknown) => any} */
const jsonForm = (value) => values.jsonForm(value, refusePrivateFields);

/** @type {(value: unknown, opaque?: object[]) => any} */
const copyOf = (value, opaque) => values.copyOf(value, opaque, hasPrivateFields);

module.exports = { PRIVATE_DECLARATION, PRIVATE_USE, copyOf, hasPrivateFields, isData, jsonForm, keepsTypes, privateFieldOf };
