// Type checks that also accept the values of another realm. Under jest, the package has other built-in classes than
// Node.js's own modules and the addon.
'use strict';

const types = require('node:util/types');

/** @type {(value: unknown) => value is Uint8Array} */
const isBytes = (value) => value instanceof Uint8Array || types.isUint8Array(value);

/** @type {(value: unknown) => value is Error} */
const isError = (value) => value instanceof Error || types.isNativeError(value)
  || Object.prototype.toString.call(value) === '[object DOMException]';

/** @type {(value: any) => value is AggregateError} */
const isAggregateError = (value) => value instanceof AggregateError
  || (value?.name === 'AggregateError' && Array.isArray(value.errors));

/** @type {(value: any) => value is Promise<any>} */
const isPromise = (value) => typeof value?.then === 'function' && (value instanceof Promise || types.isPromise(value));

/** @type {(value: any) => value is AbortSignal} */
const isSignal = (value) => value instanceof AbortSignal || value?.[Symbol.toStringTag] === 'AbortSignal';

/** @type {(value: unknown) => value is String} */
const isStringObject = (value) => typeof value === 'object' && types.isStringObject(value);

/** @type {(prototype: object | null) => boolean} */
const isObjectPrototype = (prototype) => prototype === Object.prototype
  || (prototype !== null && Object.getPrototypeOf(prototype) === null && Object.hasOwn(prototype, 'isPrototypeOf'));

/** @type {(value: object) => boolean} whether its class extends no other, like that of a plain Map or Promise */
const hasBaseClass = (value) => isObjectPrototype(Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value));

/** @type {(value: object) => boolean} whether it is an array or an object of no other class */
function isPlain(value) {
  if (Array.isArray(value)) return value.constructor === Array || hasBaseClass(value);
  const prototype = Object.getPrototypeOf(value);
  return prototype === null || isObjectPrototype(prototype);
}

module.exports = {
  hasBaseClass, isAggregateError, isBytes, isError, isObjectPrototype, isPlain, isPromise, isSignal, isStringObject,
};
