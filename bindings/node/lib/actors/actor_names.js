// Matches the names of methods and fields across languages: `item_count`, `itemCount` and `ItemCount` are one name.
// An exact match wins, and members that match each other are reached only by their exact names.
'use strict';

/** @typedef {(json: any) => void} Respeller */

/** @type {(name: string) => string} */
const fold = (name) => name.replaceAll('_', '').replace(/[A-Z]/g, (letter) => letter.toLowerCase());

/** @type {(value: unknown) => value is Record<string, any>} */
const isRecord = (value) => typeof value === 'object' && value !== null && !Array.isArray(value);

class Names {
  #exact;
  /** @type {Map<string, string | undefined>} */
  #folded = new Map();

  /** @param {Iterable<string>} names */
  constructor(names) {
    this.#exact = new Set(names);
    for (const name of this.#exact) this.#folded.set(fold(name), this.#folded.has(fold(name)) ? undefined : name);
  }

  /** @type {(name: string) => string | undefined} */
  find(name) {
    return this.#exact.has(name) ? name : this.#folded.get(fold(name));
  }

  /**
   * The members that `record` has only in another spelling, each with that spelling.
   * @type {(record: object) => [name: string, spelling: string][]}
   */
  spellingsIn(record) {
    /** @type {[string, string][]} */
    const found = [];
    for (const key in record) {
      const name = this.find(key);
      if (name === undefined || name === key || Object.hasOwn(record, name)) continue;
      if (!found.some(([other]) => other === name)) found.push([name, key]);
    }
    return found;
  }
}

/** @type {(record: Record<string, unknown>, from: string, to: string) => void} */
function rename(record, from, to) {
  record[to] = record[from];
  delete record[from];
}

/** @type {(schema: any) => boolean} */
const isOwnRecord = (schema) => isRecord(schema) && !('~standard' in schema) && !('*' in schema);

/**
 * The fields of a record's schema. A Standard Schema does not reveal them, but zod's has them in `shape`.
 * @type {(schema: any) => [name: string, schema: unknown][]}
 */
function fieldsOf(schema) {
  if (!isOwnRecord(schema)) return Object.entries(schema?.shape ?? {});
  return Object.entries(schema).map(([key, type]) => [key.replace(/\?$/, ''), type]);
}

/** @type {(schema: any) => unknown} the schema of a list's or a map's items */
const itemsOf = (schema) => (isOwnRecord(schema) ? undefined : schema[0] ?? schema['*'] ?? schema.element ?? schema.valueType);

/** @type {(schema: any, name: string) => boolean} true also if the schema does not reveal its fields */
function mayDeclare(schema, name) {
  if (!isOwnRecord(schema) && schema?.shape === undefined) return schema !== undefined;
  return fieldsOf(schema).some(([field]) => field === name);
}

/**
 * A function that gives the fields of the records in a JSON value their declared names, or none if it has no records.
 * @type {(schema: any, outer?: unknown[]) => Respeller | undefined}
 */
function respeller(schema, outer = []) {
  if (typeof schema !== 'object' || schema === null || outer.includes(schema)) return undefined;
  const path = [...outer, schema];
  const itemSchema = itemsOf(schema);
  if (itemSchema) {
    const respell = respeller(itemSchema, path);
    return respell && ((json) => Object.values(json ?? []).forEach(respell));
  }
  const fields = fieldsOf(schema);
  if (fields.length === 0) return respeller(schema.def?.innerType, path);  // zod's optional, nullable and default
  const names = new Names(fields.map(([name]) => name));
  const nested = fields.map(([name, type]) => ({ name, respell: respeller(type, path) })).filter((one) => one.respell);
  return (json) => {
    if (!isRecord(json)) return;
    for (const [name, spelling] of names.spellingsIn(json)) rename(json, spelling, name);
    for (const { name, respell } of nested) respell?.(json[name]);
  };
}

module.exports = { Names, fieldsOf, isOwnRecord, isRecord, itemsOf, mayDeclare, rename, respeller };
