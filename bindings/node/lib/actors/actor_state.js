// Makes an actor's object from its stored state, and the state from the object.
// A save refuses a state that would not load again as it is, with the name of the field.
'use strict';

const { aliasError, findAliases, splitIn } = require('./actor_aliases.js');
const { documentOf, notFitting, notPlain, readDocument } = require('./actor_document.js');
const { DeclaredFields, sampleOf, withRemedy } = require('./actor_fields.js');
const { fieldsOf, isRecord, respeller } = require('./actor_names.js');
const { unknownMarker, withUnknown } = require('./actor_unknown.js');
const { copyOf, difference, isObject, isPlain, jsonForm } = require('./actor_value.js');
const { bytes } = require('../call.js');
const { requireRun } = require('../base/generators.js');
const { parse } = require('../payload/json_reader.js');
const { toJson } = require('../payload/json_writer.js');
const { Mismatch, encodeError } = require('../payload/payload_errors.js');
const { decoder } = require('../payload/schema.js');

/** @import * as aspen from '../index.js' */
/** @typedef {Record<string, any>} Fields */
/**
 * `contents` gives the stored fields as values that later changes do not reach. `explain` improves a method's error.
 * @typedef {{ load(state: Buffer | undefined, version: number): { actor: any }, save(loaded: any): Buffer,
 *   contents?(actor: any): Fields, explain?(error: unknown): unknown }} StateFormat
 */
/**
 * @typedef {object} Loaded
 * @property {Fields} actor
 * @property {Fields} defaults  the stored fields of a new object
 * @property {Fields} stored  in their JSON form
 * @property {Fields} others  the stored fields that the class does not declare
 * @property {[name: string, how: string][]} cleared  the fields that were stored without a value
 * @property {[name: string, spelling: string][]} spellings  of the fields that were stored under another name
 * @property {boolean} hasUnknown  whether a nested record has fields that the schema lacks
 */

/** @param {object} instance */
function requireToJson({ constructor }) {
  throw new Mismatch(`a ${constructor?.name} may have #private fields, which would not be saved; give its class a toJSON()`);
}

/** @type {<T>(encode: () => T) => T} */
function encoding(encode) {
  try {
    return encode();
  } catch (error) {
    throw error instanceof Mismatch ? encodeError(error) : error;
  }
}

/** @type {(fields: Fields, keeps: (name: string) => boolean) => Fields} */
const pick = (fields, keeps) => Object.fromEntries(Object.entries(fields).filter(([name]) => keeps(name)));

/** The state of a class is its declared fields, as JSON. */
class DeclaredState {
  explain = withRemedy;
  #Class;
  #version;
  #decode;
  #respell;
  #markUnknown;
  /** @type {DeclaredFields | undefined} */
  #inspected;

  /**
   * Throws if the class can never work.
   * @param {aspen.ActorClass} Class
   * @param {number} version
   */
  constructor(Class, version) {
    this.#Class = Class;
    this.#version = version;
    this.#decode = Class.schema === undefined ? undefined : decoder(Class.schema);
    this.#respell = respeller(Class.schema);
    this.#markUnknown = unknownMarker(Class.schema);
    let sample;
    try {
      sample = sampleOf(Class);
    } catch {
      return;  // the constructor may need currentActor(), so the first call inspects the class
    }
    this.#inspected = new DeclaredFields(Class, sample);
  }

  get #fields() {
    return (this.#inspected ??= new DeclaredFields(this.#Class, sampleOf(this.#Class)));
  }

  /** @type {(state: Buffer | undefined, version: number) => Loaded} */
  load(state, version) {
    const actor = this.#fields.create();
    const defaults = this.#fields.storedIn(actor);
    const current = version === this.#version;
    const upgrades = state !== undefined && version < this.#version && this.#Class.upgrade;
    // It may return shared defaults.
    const upgrade = upgrades ? (/** @type {Fields} */ old) => copyOf(this.#Class.upgrade?.(old, version)) : undefined;
    const { stored, cleared, spellings } = readDocument(state, upgrade, this.#fields.names, actor);
    const unset = new Map(cleared);
    const isNew = (/** @type {string} */ name) => !Object.hasOwn(stored, name) && !unset.has(name);
    this.#respell?.(stored);
    const decoded = state && this.#decode?.({ ...this.#formsOf(pick(defaults, isNew)), ...stored });
    for (const name of Object.keys(defaults)) {
      if (isNew(name)) actor[name] = this.#ownCopy(defaults, name);
      else if (unset.get(name) === 'deleted') delete actor[name];
      else if (unset.has(name)) actor[name] = undefined;
      else actor[name] = this.#likeDefault(defaults[name], decoded && Object.hasOwn(decoded, name) ? decoded[name] : stored[name]);
    }
    // After an upgrade, the schema says which fields are left.
    const others = current || !this.#decode ? pick(stored, (name) => !Object.hasOwn(defaults, name)) : {};
    const hasUnknown = current && Boolean(this.#markUnknown?.(stored, decoded));
    return { actor, defaults, stored, others, cleared, spellings: current ? spellings : [], hasUnknown };
  }

  /** @type {(fields: Fields) => Fields} as a schema takes them */
  #formsOf(fields) {
    return jsonForm(pick(fields, (name) => fields[name] !== undefined));
  }

  /** @type {(initial: unknown, value: unknown) => unknown} a dictionary from Object.create(null) must inherit no keys */
  #likeDefault(initial, value) {
    const isBare = isObject(initial) && Object.getPrototypeOf(initial) === null;
    return isBare && isRecord(value) && isPlain(value) ? Object.setPrototypeOf(value, null) : value;
  }

  /** @type {(defaults: Fields, name: string) => unknown} a default may be an object that all actors share */
  #ownCopy(defaults, name) {
    /** @type {object[]} */
    const instances = [];
    const copy = copyOf(defaults[name], instances);
    if (instances.length === 0) return copy;
    try {
      const type = fieldsOf(this.#Class.schema).find(([field]) => field === name)?.[1];
      const rebuilt = type ? decoder(type)(jsonForm(copy)) : this.#decode?.(this.#formsOf(defaults))[name];
      return difference(copy, rebuilt, true) ?? difference(copy, rebuilt) ? copy : rebuilt;
    } catch {
      return copy;  // the call may still replace it, and save() judges the result
    }
  }

  /** @type {(actor: Fields) => Fields} */
  contents(actor) {
    return encoding(() => copyOf(jsonForm(this.#fields.storedIn(actor))));
  }

  /** @type {(loaded: Loaded) => Buffer} */
  save(loaded) {
    const { actor, defaults, others, spellings } = loaded;
    this.#fields.refuseOthers(actor, defaults);
    const fields = this.#fields.storedIn(actor);
    const form = encoding(() => jsonForm(fields, requireToJson));
    const document = documentOf(this.#Class.schema, { ...form, ...others }, this.#unset(loaded), spellings);
    const state = Buffer.from(encoding(() => toJson(document)));
    // Plain JSON is its own form. Equal bytes prove nothing with a schema: 20 and 20n have the same JSON.
    const reloaded = form === fields && !this.#decode ? undefined : this.#verify(fields, state);
    const aliases = findAliases(fields);
    const [split] = reloaded ? splitIn(aliases, reloaded) : aliases;
    if (split) throw aliasError(split);
    if (!loaded.hasUnknown) return state;
    for (const [name, spelling] of spellings) fields[spelling] ??= fields[name];
    return Buffer.from(toJson(withUnknown(fields, parse(state))));
  }

  /** @type {(loaded: Loaded) => [name: string, how: string][]} the fields that have lost their value */
  #unset({ actor, defaults, stored, cleared }) {
    const unset = new Map(cleared);
    for (const name of Object.keys(defaults)) {
      if (!Object.hasOwn(actor, name)) unset.set(name, 'deleted');
      else if (actor[name] !== undefined) unset.delete(name);
      else if (defaults[name] !== undefined || Object.hasOwn(stored, name) || unset.has(name)) unset.set(name, 'undefined');
    }
    return [...unset].sort();
  }

  /** @type {(fields: Fields, state: Buffer) => Fields} the object that `state` loads as */
  #verify(fields, state) {
    let reloaded;
    try {
      reloaded = this.load(state, this.#version).actor;
    } catch (error) {
      throw notFitting('the state', /** @type {Error} */ (error));
    }
    for (const [name, value] of Object.entries(fields)) {
      const next = reloaded[name];
      // The first compares what toJSON() shows of an instance, and the second its public fields.
      const found = difference(value, next, true) ?? difference(value, next);
      if (found) throw this.#decode ? notFitting(`the field ${name}${found.path}`, found) : notPlain(name, found);
    }
    return reloaded;
  }
}

/**
 * The state of a class with snapshot() and restore(), which decides for itself what lasts.
 * @type {(Class: aspen.ActorClass, ownVersion: number) => StateFormat}
 */
const ownFormat = (Class, ownVersion) => ({
  load(state, version) {
    /** @type {any} */
    const actor = new Class();
    if (state !== undefined) requireRun(actor.restore(state, version), 'restore()');
    return { actor, state };
  },
  contents: (actor) => ({ 'snapshot()': Buffer.from(bytes(actor.snapshot(), 'the result of snapshot()')) }),
  save(loaded) {
    const state = Buffer.from(bytes(loaded.actor.snapshot(), 'the result of snapshot()'));
    if (loaded.state?.equals(state)) return state;
    try {
      this.load(state, ownVersion);
    } catch (cause) {
      throw new TypeError(`its state would not load again; restore() threw ${String(cause)}`, { cause });
    }
    return state;
  },
});

/** @type {(format: StateFormat, actor: any) => Promise<void>} */
async function runOnLoad(format, actor) {
  const before = format.contents?.(actor) ?? {};
  requireRun(await actor.onLoad(), 'onLoad()');
  const after = format.contents?.(actor) ?? {};
  const changed = Object.keys(before).find((name) => difference(before[name], after[name]));
  if (changed === undefined) return;
  throw new TypeError(`onLoad() has changed ${changed}, which is stored; change it in a method, or declare it with aspen.transient()`);
}

module.exports = { DeclaredState, ownFormat, runOnLoad };
