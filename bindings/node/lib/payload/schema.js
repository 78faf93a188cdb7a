// Checks JSON values against declared types, and builds them. See types/schema.d.ts.
'use strict';

const { receivedInstants } = require('./json_writer.js');
const { Mismatch, at, decodeError } = require('./payload_errors.js');
const { refuseMessageType } = require('./protobuf.js');
const { isError, isPromise } = require('../base/realm.js');

/** @import { StandardResult, StandardSchema } from '../index.js' */
/** @typedef {(value: any) => any} Decoder */

const INSTANT = /^(?!0000)\d{4}-\d\d-\d\dT([01]\d|2[0-3])(:[0-5]\d){2}(\.\d{1,9})?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$/;
const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;
const DECIMAL = /^-?\d+(\.\d+)?([eE][+-]?\d{1,9})?$/;

/** @type {(value: unknown) => string} */
function kindOf(value) {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'a list';
  if (ArrayBuffer.isView(value)) return 'raw bytes';
  if (typeof value === 'bigint') return 'a number';
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`;
}

/** @type {(wanted: string, value: any, holds?: boolean) => any} */
function expect(wanted, value, holds = kindOf(value) === wanted) {
  if (holds) return value;
  throw new Mismatch(value === undefined ? 'missing' : `expected ${wanted}, got ${kindOf(value)}`);
}

/** @type {(wanted: string, form: RegExp, value: unknown) => string} */
const expectText = (wanted, form, value) => expect(wanted, value, typeof value === 'string' && form.test(value));

/** @type {(value: bigint) => number} */
function toFloat(value) {
  const rounded = Number(value);
  // Other languages write a large float as its shortest digits, padded with zeros.
  const shortest = rounded.toExponential().replace(/\.|e.*/g, '') === String(value).replace(/0+$/, '');
  if (Number.isFinite(rounded) && (shortest || BigInt(rounded) === value)) return rounded;
  throw new Mismatch('the integer does not fit a float exactly; declare it as an integer');
}

/** @type {Record<string, Decoder>} */
const SCALARS = {
  any: (value) => value,
  boolean: (value) => expect('a boolean', value),
  number: (value) => (typeof value === 'bigint' ? toFloat(value) : expect('a number', value)),
  string: (value) => expect('a string', value),
  integer(value) {
    if (Number.isSafeInteger(value)) return value;
    SCALARS.bigint(value);
    throw new Mismatch("out of range; declare it as 'bigint'");
  },
  bigint: (value) => BigInt(expect('an integer', value, typeof value === 'bigint' || Number.isInteger(value))),
  instant(value) {
    const day = expectText('an RFC 3339 instant', INSTANT, value).slice(0, 10);
    expect('an RFC 3339 instant', value, new Date(day).toJSON()?.startsWith(day) ?? false);  // Date takes 30 February
    const date = new Date(value);
    receivedInstants.set(date, value);
    return date;
  },
  uuid: (value) => expectText('a UUID', UUID, value).toLowerCase(),
  decimal: (value) => expectText('a decimal as text', DECIMAL, value),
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
    /** @type {Record<string, unknown>} */
    let record = {};
    for (const { name, optional, decode } of fields) {
      const item = Object.hasOwn(value, name) ? value[name] : undefined;
      if (optional && (item === undefined || item === null)) continue;
      if (name === '__proto__') record = { ...record, [name]: at(name, decode, item) };  // assigning would set the prototype
      else record[name] = at(name, decode, item);
    }
    return record;
  };
}

/** @type {(schema: any) => schema is StandardSchema} */
const isStandard = (schema) => typeof schema?.['~standard']?.validate === 'function';

/** @type {(result: StandardResult) => unknown} */
function standardValue(result) {
  if (!result.issues) return result.value;
  const { message = 'not valid', path = [] } = result.issues[0] ?? {};
  throw path.reduceRight((fault, step) => fault.under(typeof step === 'object' ? step.key : step), new Mismatch(message));
}

/** @type {(schema: StandardSchema) => Decoder} */
const compileStandard = (schema) => (value) => {
  const result = schema['~standard'].validate(value);
  if (!isPromise(result)) return standardValue(result);
  result.catch(() => {});
  throw new TypeError('an asynchronous schema works only as the whole schema of a handler or a result');
};

/** @type {(schema: any) => Decoder} */
function compile(schema) {
  if (isStandard(schema)) return compileStandard(schema);
  if (typeof schema === 'string' && Object.hasOwn(SCALARS, schema)) return SCALARS[schema];
  if (Array.isArray(schema) && schema.length === 1) {
    const decode = compile(schema[0]);
    // Go encodes an empty slice as null.
    return (value) => [...value === null ? [] : expect('a list', value)].map((item, i) => at(i, decode, item));
  }
  refuseMessageType(schema);
  if (kindOf(schema) === 'an object') return compileObject(schema);
  // String, Number and Boolean would convert any value instead of checking it.
  if (typeof schema !== 'function' || [String, Number, Boolean].includes(schema)) {
    const names = Object.keys(SCALARS).map((name) => `'${name}'`).join(', ');
    throw new TypeError(`a schema is ${names}, [schema], { field: schema }, a Standard Schema or a function`);
  }
  return (value) => {
    try {
      return schema(value);
    } catch (error) {
      throw new Mismatch(isError(error) ? error.message : String(error));
    }
  };
}

/** @type {(error: unknown) => never} */
function rethrow(error) {
  throw error instanceof Mismatch ? decodeError(error) : error;
}

/** @type {(decode: Decoder) => Decoder} */
const checked = (decode) => (value) => {
  try {
    return decode(value);
  } catch (error) {
    return rethrow(error);
  }
};

/**
 * Returns a function that checks a parsed JSON value, and throws BAD_REQUEST with the path in `field`.
 * @type {(schema: unknown) => Decoder}
 */
const decoder = (schema) => checked(compile(schema));

/**
 * Like `decoder`, but the function returns a promise if a Standard Schema does.
 * @type {(schema: unknown) => Decoder}
 */
function asyncDecoder(schema) {
  if (!isStandard(schema)) return decoder(schema);
  return checked((value) => {
    const result = schema['~standard'].validate(value);
    return isPromise(result) ? result.then(standardValue).catch(rethrow) : standardValue(result);
  });
}

module.exports = { asyncDecoder, decoder };
