// Keeps the stored fields of nested records that only other code of the same version declares, as during a rolling
// deploy. A record has them under a symbol. So a copy by `{ ...record }` has them too, and no reply or Object.keys does.
'use strict';

const { fieldsOf, isRecord, itemsOf } = require('./actor_names.js');
const { isPlain } = require('../base/realm.js');

/** @typedef {Record<string | symbol, any>} Fields */
/** @typedef {(stored: any, decoded: any) => boolean} Marker returns whether it has found any */

const UNKNOWN = Symbol('fields that the schema lacks');

/** @type {(key: symbol) => boolean} */
const isUnknown = (key) => key === UNKNOWN;

/** @type {(value: unknown) => value is Fields} */
const isLiteral = (value) => isRecord(value) && isPlain(value);

/**
 * A function that gives the nested records of a decoded state their unknown fields, or none if there can be none.
 * @type {(schema: any, outer?: unknown[]) => Marker | undefined}
 */
function unknownMarker(schema, outer = []) {
  if (typeof schema !== 'object' || schema === null || outer.includes(schema)) return undefined;
  const path = [...outer, schema];
  if (itemsOf(schema)) {
    const mark = unknownMarker(itemsOf(schema), path);
    return mark && ((stored, decoded) => Object.keys(stored ?? []).filter((key) => mark(stored[key], decoded?.[key])).length > 0);
  }
  const fields = new Map(fieldsOf(schema).map(([name, type]) => [name, unknownMarker(type, path)]));
  if (fields.size === 0) return unknownMarker(schema.def?.innerType, outer);
  return (stored, decoded) => {
    if (!isRecord(stored) || !isLiteral(decoded)) return false;
    let found = false;
    for (const key in stored) {
      if (fields.has(key)) {
        found = Boolean(fields.get(key)?.(stored[key], decoded[key])) || found;
      } else if (outer.length > 0 && !Object.hasOwn(decoded, key)) {
        found = Reflect.set(decoded, UNKNOWN, { ...decoded[UNKNOWN], [key]: stored[key] }) || found;
      }
    }
    return found;
  };
}

/**
 * Adds the unknown fields of the records in `value` to `saved`, which is its parsed JSON.
 * @type {(value: any, saved: any) => unknown}
 */
function withUnknown(value, saved) {
  if (typeof value !== 'object' || value === null || typeof saved !== 'object' || saved === null) return saved;
  for (const key of Object.keys(saved)) saved[key] = withUnknown(value[key], saved[key]);
  return value[UNKNOWN] && isRecord(saved) ? { ...saved, ...value[UNKNOWN], ...saved } : saved;
}

module.exports = { isUnknown, unknownMarker, withUnknown };
