// The two directions of the payload rule, as every capability uses them. See types/schema.d.ts.
'use strict';

const { isAnyArrayBuffer } = require('node:util/types');
const { parse } = require('./json_reader.js');
const { toJson } = require('./json_writer.js');
const { Mismatch, decodeError, isPermanent } = require('./payload_errors.js');
const { asyncDecoder, decoder } = require('./schema.js');

/** @typedef {(data: Buffer, json: boolean) => unknown} BodyReader */

/**
 * The bytes of a value that travels raw.
 * @type {(value: unknown) => Uint8Array | undefined}
 */
function rawBytes(value) {
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  return isAnyArrayBuffer(value) ? new Uint8Array(value) : undefined;
}

/** @type {(value: unknown) => Buffer} */
function encode(value) {
  const raw = rawBytes(value);
  return raw ? Buffer.from(raw) : Buffer.from(toJson(value ?? null));
}

/** @type {(data: Uint8Array, schema?: unknown) => unknown} */
function decode(data, schema = 'any') {
  if (!ArrayBuffer.isView(data)) throw new TypeError("data must be a Buffer, such as a message's data");
  const buffer = Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  return schema === 'bytes' ? buffer : decoder(schema)(parse(buffer));
}

/** @type {(value: unknown) => unknown} */
function requireBytes(value) {
  if (!Buffer.isBuffer(value)) throw decodeError(new Mismatch('expected raw bytes, got JSON'));
  return value;
}

/**
 * Checks a whole body, in which bytes are raw. The check may return a promise.
 * @type {(schema: unknown) => (value: unknown) => unknown}
 */
const bodyDecoder = (schema) => (schema === 'bytes' ? requireBytes : asyncDecoder(schema));

/** @type {BodyReader} */
const readBody = (data, json) => (json ? parse(data) : data);

/**
 * Reads the reply or result of a handler that ran, so its errors are 'maybe' applied. With a schema it is asynchronous.
 * @type {(schema: unknown) => BodyReader}
 */
function replyReader(schema) {
  if (schema === undefined) return readBody;
  const check = bodyDecoder(schema);
  return async (data, json) => {
    try {
      return await check(readBody(data, json));
    } catch (error) {
      throw isPermanent(error) ? Object.assign(/** @type {Error} */ (error), { applied: 'maybe' }) : error;
    }
  };
}

module.exports = { bodyDecoder, decode, encode, isPermanent, rawBytes, replyReader };
