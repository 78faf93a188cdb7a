// The errors of encoding and decoding, which name the field at fault.
'use strict';

const { AspenError } = require('../error.js');
const { shared } = require('../base/shared.js');

const PATH_CHARACTERS_MAX = 200;

/** @type {WeakSet<object>} */
const payloadErrors = shared('payloadErrors', () => new WeakSet());

/** Collects the path on its way out of the value. */
class Mismatch extends Error {
  path = '';

  /** @param {PropertyKey} step */
  under(step) {
    this.path = (typeof step === 'number' ? `[${step}]` : `.${String(step)}`) + this.path;
    return this;
  }
}

class TooDeep extends Mismatch {}

/** @type {<T, R>(step: string | number, convert: (value: T) => R, value: T) => R} */
function at(step, convert, value) {
  try {
    return convert(value);
  } catch (error) {
    throw error instanceof Mismatch ? error.under(step) : error;
  }
}

/** @type {(mismatch: Mismatch, make: (message: string) => Error) => Error} */
function named({ path, message }, make) {
  const field = path.replace(/^\./, '').slice(0, PATH_CHARACTERS_MAX);
  const error = Object.assign(make(`${field ? `field ${JSON.stringify(field)}` : 'the value'}: ${message}`), { field });
  payloadErrors.add(error);
  return error;
}

/** @type {(mismatch: Mismatch) => Error} */
const decodeError = (mismatch) => named(mismatch, (message) => AspenError.local('BAD_REQUEST', message));

/** @type {(mismatch: Mismatch) => Error} */
const encodeError = (mismatch) => named(mismatch, (message) => (mismatch instanceof TooDeep
  ? AspenError.local('LIMIT_EXCEEDED', message)
  : Object.assign(new TypeError(message), { code: 'INVALID_ARGUMENT' })));

/** @type {(message: string, field?: string) => Error} an error of encoding whose message is complete */
function payloadError(message, field = '') {
  const error = Object.assign(new TypeError(message), { code: 'INVALID_ARGUMENT', field });
  payloadErrors.add(error);
  return error;
}

/** @type {(message: string) => Error} an error of decoding whose message is complete */
function requestError(message) {
  const error = AspenError.local('BAD_REQUEST', message);
  payloadErrors.add(error);
  return error;
}

/**
 * Whether another attempt would fail on the same value. Another handler's reply may be different then.
 * @type {(error: any) => boolean}
 */
const isPermanent = (error) => payloadErrors.has(error) && error.applied !== 'maybe';

module.exports = { Mismatch, TooDeep, at, decodeError, encodeError, isPermanent, payloadError, requestError };
