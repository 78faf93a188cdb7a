// Makes an actor's object from its stored JSON, and the JSON from the object. A state that would not load again as it is
// is a loss, which the rules refuse or log with the name of the field. One that would not load at all is always refused.
'use strict';

const { aliasError, findAliases, splitIn } = require('../actors/actor_aliases.js');
const { UNSET, documentOf, notFitting, notPlain, readDocument } = require('../actors/actor_document.js');
const { Names, fieldsOf, isRecord, respeller } = require('../actors/actor_names.js');
const { unknownMarker, withUnknown } = require('../actors/actor_unknown.js');
const { difference, isObject, isPlain } = require('../actors/actor_value.js');
const { copyOf, jsonForm, keepsTypes } = require('./actor_guesses.js');
const { HiddenState, checkPrivateFields, notSaved } = require('./actor_hidden.js');
const { parse } = require('../payload/json_reader.js');
const { toJson } = require('../payload/json_writer.js');
const { Mismatch, encodeError } = require('../payload/payload_errors.js');
const { decoder } = require('../payload/schema.js');

/** @import * as aspen from '../index.js' */
/** @import { Rules } from '../base/defaults.js' */
/** @typedef {Record<string, any>} Fields */
/**
 * @typedef {object} Loaded
 * @property {any} actor
 * @property {Set<string>} defaulted  the fields that need an entry under UNSET when they have no value
 * @property {string[]} present  the fields that had a value, if there is a schema
 * @property {[name: string, spelling: string][]} spellings  of the fields that were stored under another name
 * @property {ReturnType<HiddenState['watch']>} watched
 * @property {boolean} hasUnknown  whether a nested record has fields that the schema lacks
 */

/** @type {(fields: Fields) => Fields} */
const asPayload = (fields) => /** @type {Fields} */ (parse(Buffer.from(toJson(fields))));

class JsonState {
  #Class;
  #version;
  #decode;
  #respell;
  #markUnknown;
  #rules;
  /** @type {Set<string>} the fields with a warning about an alias, which need no further trial */
  #splitFields = new Set();
  /**
   * `unstorable` has the fields whose default each call must replace or remove. That default is never copied or unset.
   * @type {{ hidden: HiddenState, names: Names, unstorable: Set<string> } | undefined}
   */
  #layout;

  /**
   * Throws if the class can never work.
   * @param {aspen.ActorClass} Class
   * @param {number} version
   * @param {Rules} rules
   */
  constructor(Class, version, rules) {
    checkPrivateFields(Class, rules);
    this.#rules = rules;
    this.#Class = Class;
    this.#version = version;
    this.#decode = Class.schema === undefined ? undefined : decoder(Class.schema);
    this.#respell = respeller(Class.schema);
    this.#markUnknown = unknownMarker(Class.schema);
    let hidden;
    try {
      hidden = new HiddenState(Class, rules);
    } catch {
      return;  // the constructor may need currentActor(), so the first call inspects the class
    }
    this.#layout = this.#layoutOf(hidden);
  }

  #inspect() {
    return (this.#layout ??= this.#layoutOf(new HiddenState(this.#Class, this.#rules)));
  }

  /** @param {HiddenState} hidden */
  #layoutOf(hidden) {
    hidden.check();
    const unstorable = new Set();
    // A scalar default, such as Infinity, may be replaced by the first call.
    for (const [name, value] of Object.entries(hidden.sample)) {
      if (typeof value !== 'function' && (this.#decode || !isObject(value) || isPlain(value))) continue;
      const error = typeof value === 'function'
        ? new TypeError(`the field ${name} is a function; make it a method`)
        : notPlain(name, new Mismatch(`its default is a ${value.constructor?.name}`));
      this.#rules.lose(error, name);
      unstorable.add(name);
    }
    return { hidden, unstorable, names: new Names([...hidden.names, ...fieldsOf(this.#Class.schema).map(([name]) => name)]) };
  }

  /** @type {(state: Buffer | undefined, version: number) => Loaded} */
  load(state, version) {
    const { hidden, names } = this.#inspect();
    /** @type {any} */
    const actor = new this.#Class();
    const defaulted = new Set(Object.keys(actor).filter((name) => actor[name] !== undefined));
    const current = version === this.#version;
    const upgrades = state !== undefined && version < this.#version && this.#Class.upgrade;
    // It may return shared defaults.
    const upgrade = upgrades ? (/** @type {Fields} */ old) => copyOf(this.#Class.upgrade?.(old, version)) : undefined;
    const { stored, unset, cleared, spellings } = readDocument(state, upgrade, names, actor);
    const hasUnknown = state !== undefined && this.#assign(actor, stored, current);
    for (const [name, how] of cleared) {
      defaulted.add(name);
      if (how !== 'deleted' || !Reflect.deleteProperty(actor, name)) actor[name] = undefined;
    }
    this.#copyDefaults(actor, stored);
    const watched = hidden.watch(actor, (name) => Object.hasOwn(stored, name) || unset.has(name));
    const present = this.#decode ? Object.keys(actor).filter((name) => actor[name] !== undefined) : [];
    return { actor, defaulted, present, spellings: current ? spellings : [], watched, hasUnknown };
  }

  /** @type {(actor: any, stored: Fields, current: boolean) => boolean} as Loaded.hasUnknown */
  #assign(actor, stored, current) {
    const { sample, names } = this.#inspect().hidden;
    this.#respell?.(stored);
    const decoded = this.#decode?.(stored);
    // Other code of the same version may have fields that the schema and the class lack.
    const kept = current || !this.#decode ? stored
      : Object.fromEntries(Object.entries(stored).filter(([name, value]) => value !== undefined && names.includes(name)));
    Object.assign(actor, kept, decoded);
    // A dictionary from Object.create(null) must not inherit keys such as "constructor".
    for (const name of Object.keys(sample)) {
      const bare = isObject(sample[name]) && Object.getPrototypeOf(sample[name]) === null;
      if (bare && isRecord(actor[name]) && isPlain(actor[name])) Object.setPrototypeOf(actor[name], null);
    }
    return current && Boolean(this.#markUnknown?.(stored, decoded));
  }

  /**
   * A default may be an object that all actors share.
   * @type {(actor: any, stored: Fields) => void}
   */
  #copyDefaults(actor, stored) {
    for (const name of Object.keys(actor)) {
      if (!isObject(actor[name]) || Object.hasOwn(stored, name) || this.#inspect().unstorable.has(name)) continue;
      /** @type {object[]} */
      const opaque = [];
      actor[name] = copyOf(actor[name], opaque);
      if (opaque.length > 0) actor[name] = this.#rebuilt(actor, name) ?? actor[name];
    }
  }

  /** @type {(actor: any, name: string) => unknown} a field as the schema makes it, which also copies private contents */
  #rebuilt(actor, name) {
    try {
      const type = fieldsOf(this.#Class.schema).find(([field]) => field === name)?.[1];
      const value = type ? decoder(type)(jsonForm(actor[name])) : this.#decode?.(jsonForm({ ...actor }))[name];
      return difference(actor[name], value, true) ? undefined : value;
    } catch {
      return undefined;  // the call may still replace it, and save() judges the result
    }
  }

  /** @type {(loaded: Loaded) => Buffer} */
  save(loaded) {
    try {
      return this.#save(loaded);
    } catch (error) {
      throw error instanceof Mismatch ? encodeError(error) : error;
    }
  }

  /** @type {(loaded: Loaded) => Buffer} */
  #save(loaded) {
    const { actor } = loaded;
    const { hidden } = this.#inspect();
    const changed = hidden.changed(actor, loaded.watched);
    /** @type {Fields} */
    const fields = { ...actor };
    for (const symbol of Object.getOwnPropertySymbols(fields)) Reflect.deleteProperty(fields, symbol);
    if (Object.hasOwn(fields, UNSET)) throw new TypeError(`the field ${UNSET} is reserved; rename it`);
    const state = changed.length > 0 ? this.#encodeWithHidden(loaded, fields, changed) : this.#encode(loaded, fields);
    if (hidden.accessors.length > 0) {
      const next = this.load(state, this.#version).actor;
      for (const name of hidden.accessors) {
        if (difference(actor[name], next[name])) this.#rules.lose(notSaved(`the accessor ${name}`), name);
      }
    }
    this.#checkAliases(changed.reduce((all, name) => ({ ...all, [name]: actor[name] }), fields), state);
    if (!loaded.hasUnknown) return state;
    for (const [name, spelling] of loaded.spellings) fields[spelling] ??= fields[name];
    return Buffer.from(toJson(withUnknown(fields, parse(state))));
  }

  /**
   * Reports each object that is stored twice, unless a load makes it one object again.
   * @type {(fields: Fields, state: Buffer) => void}
   */
  #checkAliases(fields, state) {
    if (!this.#rules.checksAllLosses) return;
    const aliases = findAliases(fields).filter(({ field }) => !this.#splitFields.has(field));
    if (aliases.length === 0) return;
    for (const alias of splitIn(aliases, this.load(state, this.#version).actor)) {
      if (this.#splitFields.has(alias.field)) continue;
      // Other names may be the keys of a map.
      this.#rules.lose(aliasError(alias), this.#inspect().names.find(alias.field) ?? 'an alias', true);
      this.#splitFields.add(alias.field);
    }
  }

  /**
   * A hidden field is stored as it is, or left out.
   * @type {(loaded: Loaded, fields: Fields, changed: string[]) => Buffer}
   */
  #encodeWithHidden(loaded, fields, changed) {
    /** @type {(names: string[]) => Buffer} */
    const encodeWith = (names) => {
      const state = this.#encode(loaded, { ...fields, ...Object.fromEntries(names.map((name) => [name, loaded.actor[name]])) });
      if (names.length > 0) this.#rules.conflict('actorState', `the field ${names[0]} is stored, but release 0.2 left it out`);
      return state;
    };
    try {
      return encodeWith(changed);
    } catch (error) {
      if (this.#rules.refusesLoss) throw error;
    }
    let state = encodeWith([]);
    const kept = [];
    for (const name of changed) {
      try {
        state = encodeWith([...kept, name]);
        kept.push(name);
      } catch {
        this.#rules.lose(notSaved(`the field ${name}`), name);
      }
    }
    return state;
  }

  /** @type {(loaded: Loaded, fields: Fields) => Buffer} */
  #encode(loaded, fields) {
    // By the payload rule, such a field chooses the whole state.
    if (this.#inspect().unstorable.has('toJSON')) {
      this.#decodeSaved(asPayload(fields));
      return Buffer.from(toJson(fields));
    }
    const { form, whole } = this.#formOf(loaded.actor, fields);
    const unset = this.#unset(loaded, fields, form);
    const state = Buffer.from(toJson(documentOf(this.#Class.schema, form, unset, loaded.spellings)));
    // Equal bytes prove nothing with a schema: 20 and 20n have the same JSON.
    if (form !== fields || this.#decode) this.#verify(loaded.actor, whole, form);
    if (unset.length === 0 || this.#acceptsUnset(form, unset)) return state;
    return Buffer.from(toJson(documentOf(this.#Class.schema, form, [], loaded.spellings)));
  }

  /**
   * The JSON form of all fields, and those fields of which it leaves nothing out.
   * @type {(actor: object, fields: Fields) => { form: Fields, whole: Fields }}
   */
  #formOf(actor, fields) {
    try {
      return { form: jsonForm(fields), whole: fields };
    } catch (error) {
      if (this.#rules.refusesLoss) throw error;
    }
    const [form, whole] = [{ ...fields }, { ...fields }];
    for (const [name, value] of Object.entries(fields)) {
      try {
        form[name] = jsonForm({ [name]: value })[name];
      } catch (error) {
        if (!(error instanceof Mismatch)) throw error;
        form[name] = this.#lose(actor, name, error, encodeError(error));
        delete whole[name];
      }
    }
    return { form, whole };
  }

  /**
   * A field's form by the payload rule. Throws `error` if the rules refuse the loss, or if that rule does not apply.
   * @type {(actor: Fields, name: string, reason: Mismatch, error: Error) => unknown}
   */
  #lose(actor, name, reason, error) {
    let form;
    try {
      form = asPayload({ [name]: actor[name] })[name];
    } catch {
      throw error;
    }
    if (!Object.prototype.propertyIsEnumerable.call(actor, name) || !(this.#decode || keepsTypes(actor[name]))) throw error;
    this.#rules.lose(error, this.#inspect().names.find(name) ?? reason.message);  // other names may be the keys of a map
    return form;
  }

  /**
   * The fields without a value that loading would otherwise fill.
   * @type {(loaded: Loaded, fields: Fields, form: Fields) => [name: string, how: string][]}
   */
  #unset({ defaulted, present }, fields, form) {
    const { hidden, names, unstorable } = this.#inspect();
    const filled = new Set(defaulted);
    for (const name of hidden.names) if (Object.hasOwn(fields, name) && hidden.sample[name] !== undefined) filled.add(name);
    // The schema may have a default of its own.
    for (const name of present) if (fields[name] === undefined && this.#decodeSaved(form)[name] !== undefined) filled.add(name);
    // An undeclared field must not be taken for a declared one that has no value.
    for (const key in fields) {
      const name = names.find(key);
      if (name !== undefined && name !== key) filled.add(name);
    }
    for (const name of unstorable) filled.delete(name);
    return [...filled].filter((name) => !Object.hasOwn(fields, name) || fields[name] === undefined).sort()
      .map((name) => [name, Object.hasOwn(fields, name) ? 'undefined' : 'deleted']);
  }

  /**
   * Finds the fields that loading would change.
   * @type {(actor: object, fields: Fields, form: Fields) => void}
   */
  #verify(actor, fields, form) {
    const decoded = this.#decodeSaved(form);
    for (const name of Object.keys(fields)) {
      if (fields[name] === undefined) continue;
      const declared = Object.hasOwn(decoded, name);
      const found = difference(fields[name], declared ? decoded[name] : form[name], true);
      if (!found) continue;
      // The schema may convert a default, such as 0 to 0n.
      if (declared && !isObject(fields[name]) && fields[name] === this.#inspect().hidden.sample[name]) continue;
      this.#lose(actor, name, found, declared ? notFitting(`the field ${name}${found.path}`, found) : notPlain(name, found));
    }
  }

  /**
   * A host that does not know UNSET passes it to the schema, which may be strict.
   * @type {(form: Fields, unset: [string, string][]) => boolean}
   */
  #acceptsUnset(form, unset) {
    try {
      if (this.#decode) this.#decodeSaved(documentOf(this.#Class.schema, form, unset, []));
      return true;
    } catch (cause) {
      const remedy = 'use null, or let the schema accept unknown fields';
      this.#rules.lose(new TypeError(`the field ${unset[0][0]} would get its default back; ${remedy}`, { cause }), unset[0][0]);
      return false;
    }
  }

  /** @type {(form: Fields) => Fields} */
  #decodeSaved(form) {
    try {
      return { ...this.#decode?.(Object.fromEntries(Object.entries(form).filter(([, value]) => value !== undefined))) };
    } catch {
      // The schema may have refused a nested field that is undefined, which the stored JSON lacks.
    }
    try {
      return { ...this.#decode?.(asPayload(form)) };
    } catch (error) {
      throw notFitting('the state', /** @type {Error} */ (error));
    }
  }
}

module.exports = { JsonState };
