// Typed RPC handlers and application statuses. See types/rpc.d.ts.
'use strict';

const { parse } = require('../payload/json_reader.js');
const { bodyDecoder } = require('../payload/payload.js');
const { requestError } = require('../payload/payload_errors.js');
const { shareClasses, shared } = require('../base/shared.js');
const { isPromise } = require('../base/realm.js');

/** @import { Handler, Schema } from '../index.js' */
/** @typedef {{ check: (value: unknown) => unknown, streamed: boolean, raw: boolean, handler: Function }} RequestType */

const STATUS_MAX = 65535;

class StatusError extends Error {
  name = 'StatusError';

  /**
   * @param {number} status
   * @param {string} [message]
   */
  constructor(status, message) {
    if (!Number.isInteger(status) || status < 1 || status > STATUS_MAX) {
      throw new RangeError(`status is ${status}; it must be 1 to ${STATUS_MAX}`);
    }
    super(message);
    this.status = status;
  }
}

class RetryElsewhere extends Error {
  name = 'RetryElsewhere';
}

/** @type {WeakMap<Function, RequestType>} */
const requestTypes = shared('requestTypes', () => new WeakMap());

/** @type {(streamed: boolean) => (schema: Schema, handler: Handler) => Handler} */
const declare = (streamed) => (schema, handler) => {
  if (typeof handler !== 'function') throw new TypeError('handler must be a function');
  const declared = new Proxy(handler, {});  // a new identity, because one function may serve several types
  requestTypes.set(declared, { check: bodyDecoder(schema), streamed, raw: schema === 'bytes', handler });
  return declared;
};

/** @type {(parts: AsyncIterable<unknown> | unknown[], check?: RequestType['check']) => AsyncGenerator<unknown>} */
async function* checkEach(parts, check) {
  for await (const part of parts) yield check ? check(part) : part;
}

/**
 * Returns a promise if the schema is asynchronous.
 * @type {(type: RequestType | undefined, value: unknown) => unknown}
 */
function fromValue(type, value) {
  if (type === undefined) return value;
  const checked = type.check(value);
  if (!type.streamed) return checked;
  return isPromise(checked) ? checked.then((part) => checkEach([part])) : checkEach([checked]);
}

/** @type {(type: RequestType | undefined, parts: AsyncIterable<unknown>) => unknown} */
function fromParts(type, parts) {
  if (type === undefined) return parts;
  if (!type.streamed) throw requestError('the method takes one request, not a stream');
  return checkEach(parts, type.check);
}

/**
 * For a queue's handler: a typed one gets the decoded data, and then the item.
 * @type {(handler: any) => (item: { data: Buffer }) => unknown}
 */
function withDecodedData(handler) {
  const type = requestTypes.get(handler);
  if (type === undefined) return handler;
  return async (item) => handler(await fromValue(type, type.raw ? item.data : parse(item.data)), item);
}

shareClasses({ RetryElsewhere, StatusError });

module.exports = {
  RetryElsewhere, StatusError, fromParts, fromValue, requestTypes, typed: declare(false), typedParts: declare(true),
  withDecodedData,
};
