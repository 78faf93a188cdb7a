// Checks JSON values against declared types, for typed streams and typed RPC handlers. See types/schema.d.ts.
'use strict';

const { AspenError } = require('./error.js');

/** @typedef {(value: any) => any} Decoder */

const PATH_CHARACTERS_MAX = 200;

class Mismatch extends Error {
  path = '';
}

/** @type {(value: unknown) => string} */
function kindOf(value) {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'a list';
  if (ArrayBuffer.isView(value)) return 'raw bytes';
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`;
}

/** @type {(wanted: string, value: any, holds?: boolean) => any} */
function expect(wanted, value, holds = kindOf(value) === wanted) {
  if (holds) return value;
  throw new Mismatch(value === undefined ? 'missing' : `expected ${wanted}, got ${kindOf(value)}`);
}

/** @type {(step: string | number, decode: Decoder, value: unknown) => unknown} */
function at(step, decode, value) {
  try {
    return decode(value);
  } catch (error) {
    if (error instanceof Mismatch) error.path = (typeof step === 'number' ? `[${step}]` : `.${step}`) + error.path;
    throw error;
  }
}

/** @type {Record<string, Decoder>} */
const SCALARS = {
  any: (value) => value,
  boolean: (value) => expect('a boolean', value),
  number: (value) => expect('a number', value),
  string: (value) => expect('a string', value),
  integer(value) {
    if (Number.isSafeInteger(expect('an integer', value, Number.isInteger(value)))) return value;
    throw new Mismatch('out of range');
  },
  bytes(value) {
    const data = Buffer.from(typeof value === 'string' ? value : '', 'base64');
    expect('base64 text', value, value === null || data.toString('base64') === value);
    return data;
  },
};

/** @type {(schema: object) => Decoder} */
function compileObject(schema) {
  const fields = Object.entries(schema).map(([key, type]) => (
    { name: key.replace(/\?$/, ''), optional: key.endsWith('?'), decode: compile(type) }));
  if (fields.length === 1 && fields[0].name === '*') {
    return (value) => Object.fromEntries(Object.entries(value === null ? {} : expect('an object', value))
      .map(([key, item]) => [key, at(key, fields[0].decode, item)]));
  }
  return (value) => {
    expect('an object', value);
    return Object.fromEntries(fields.flatMap(({ name, optional, decode }) => {
      const item = Object.hasOwn(value, name) ? value[name] : undefined;
      return optional && (item === undefined || item === null) ? [] : [[name, at(name, decode, item)]];
    }));
  };
}

/** @type {(schema: any) => Decoder} */
function compile(schema) {
  if (typeof schema === 'string' && Object.hasOwn(SCALARS, schema)) return SCALARS[schema];
  if (Array.isArray(schema) && schema.length === 1) {
    const decode = compile(schema[0]);
    // Go encodes an empty slice as null.
    return (value) => Array.from(value === null ? [] : expect('a list', value), (item, i) => at(i, decode, item));
  }
  if (kindOf(schema) === 'an object') return compileObject(schema);
  // String, Number and Boolean would convert any value instead of checking it.
  if (typeof schema !== 'function' || [String, Number, Boolean].includes(schema)) {
    const names = Object.keys(SCALARS).map((name) => `'${name}'`).join(', ');
    throw new TypeError(`a schema is ${names}, [schema], { field: schema } or a function that checks a value`);
  }
  return (value) => {
    try {
      return schema(value);
    } catch (error) {
      throw new Mismatch(error instanceof Error ? error.message : String(error));
    }
  };
}

/** @type {(field: string, fault: string) => Error} */
function decodeError(field, fault) {
  const subject = field ? `field ${JSON.stringify(field)}` : 'the value';
  return Object.assign(AspenError.local('BAD_REQUEST', `${subject}: ${fault}`), { field });
}

/**
 * Returns a function that checks a parsed JSON value, and throws BAD_REQUEST with the path in `field`.
 * @type {(schema: unknown) => Decoder}
 */
function decoder(schema) {
  const decode = compile(schema);
  return (value) => {
    try {
      return decode(value);
    } catch (error) {
      if (!(error instanceof Mismatch)) throw error;
      throw decodeError(error.path.replace(/^\./, '').slice(0, PATH_CHARACTERS_MAX), error.message);
    }
  };
}

/**
 * A replacer for JSON.stringify that writes bytes as base64.
 * @type {(this: any, key: string, value: unknown) => unknown}
 */
function toPlain(key, value) {
  return this[key] instanceof Uint8Array ? Buffer.from(this[key]).toString('base64') : value;
}

module.exports = { decodeError, decoder, toPlain };
