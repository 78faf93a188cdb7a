// The JSON in which an actor's fields are stored.
//
// A field that the JSON lacks gets its default. So a field that has lost its default is listed under UNSET, which hosts
// that do not know it keep like any unknown field. The entry counts only while the field is null or absent:
//
//     this.coupon = undefined        {"coupon":null,"$aspenUnset":{"coupon":"undefined"}}
'use strict';

const { isOwnRecord, rename } = require('./actor_names.js');
const { OWN_FORMAT } = require('./actor_value.js');
const { parse } = require('../payload/json_reader.js');

/** @import { Mismatch } from '../payload/payload_errors.js' */
/** @import { Names } from './actor_names.js' */
/** @typedef {Record<string, any>} Fields */

const UNSET = '$aspenUnset';

/**
 * Removes the UNSET entries, and makes their fields undefined. Returns the entries that count.
 * @type {(stored: Fields) => Map<string, any>}
 */
function takeUnset(stored) {
  const entries = Object.entries(stored?.[UNSET] ?? {}).filter(([name]) => !Object.hasOwn(stored, name) || stored[name] === null);
  if (stored?.[UNSET] !== undefined) delete stored[UNSET];
  for (const [name] of entries) stored[name] = undefined;
  return new Map(entries);
}

/** @type {(name: string, found: Mismatch) => TypeError} */
function notPlain(name, found) {
  const remedy = "declare its type in the class's static schema, such as 'instant', 'bigint' or (list) => new Map(list)";
  return new TypeError(`the field ${name}${found.path} is not plain JSON: ${found.message}; ${remedy}, or ${OWN_FORMAT}`);
}

/** @type {(what: string, reason: Error) => TypeError} */
const notFitting = (what, { message }) => new TypeError(
  `${what} does not fit the class's schema: ${message}; change the value or the schema`);

/**
 * `stored` has the values under the names that the class uses. `cleared` has the fields that have lost their default.
 * @type {(state: Buffer | undefined, upgrade: ((old: Fields) => Fields) | undefined, names: Names, actor: object) =>
 *   { stored: Fields, unset: Map<string, any>, cleared: [name: string, how: string][], spellings: [string, string][] }}
 */
function readDocument(state, upgrade, names, actor) {
  const parsed = /** @type {Fields} */ (state === undefined ? {} : parse(state));
  const unset = takeUnset(parsed);
  const stored = (upgrade ? upgrade(parsed) : parsed) ?? {};
  const spellings = names.spellingsIn(stored).filter(([, spelling]) => !(spelling in actor));
  for (const [name, spelling] of spellings) {
    rename(stored, spelling, name);
    if (unset.has(spelling)) unset.set(name, unset.get(spelling));
  }
  const cleared = [...unset].filter(([name]) => Object.hasOwn(stored, name) && stored[name] === undefined);
  for (const [name] of cleared) delete stored[name];
  return { stored, unset, cleared, spellings };
}

/**
 * What is stored. A field keeps its stored spelling, for the hosts that wrote it.
 * @type {(schema: unknown, form: Fields, unset: [string, string][], spellings: [string, string][]) => Fields}
 */
function documentOf(schema, form, unset, spellings) {
  if (unset.length === 0 && spellings.length === 0) return form;
  const document = { ...form };
  // With null, a host that does not know UNSET does not bring the default back either.
  for (const [name] of unset) {
    if (schema === undefined || (isOwnRecord(schema) && !Object.hasOwn(Object(schema), name))) document[name] = null;
    else delete document[name];
  }
  const spelled = new Map(spellings.filter(([, spelling]) => !Object.hasOwn(form, spelling)));
  /** @type {(entries: [string, unknown][]) => Fields} */
  const respelled = (entries) => Object.fromEntries(entries.map(([name, value]) => [spelled.get(name) ?? name, value]));
  return { ...respelled(Object.entries(document)), [UNSET]: unset.length > 0 ? respelled(unset) : undefined };
}

module.exports = { UNSET, documentOf, notFitting, notPlain, readDocument };
