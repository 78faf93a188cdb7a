// The declared fields of an actor's class: the own enumerable properties of a new object. Any other state is refused.
//
// Methods run on an object that has these fields and the class's prototype, but that no constructor has made. It has no
// #private members, so the language refuses their use, however a compiler has translated them.
'use strict';

const { isDate, isMap, isProxy, isSet } = require('node:util/types');
const { aliasError, findAliases } = require('./actor_aliases.js');
const { UNSET, notPlain } = require('./actor_document.js');
const { Names, fieldsOf } = require('./actor_names.js');
const { withTransients } = require('./actor_transient.js');
const { OWN_FORMAT, isObject, isPlain } = require('./actor_value.js');
const { isObjectPrototype } = require('../base/realm.js');
const { Mismatch } = require('../payload/payload_errors.js');

/** @import * as aspen from '../index.js' */
/** @typedef {Record<string, any>} Fields */

const REMEDY = 'declare it as a public field with an initial value, or with aspen.transient()';

/** @type {(object: object, key: string | symbol) => void} */
function requireOrdinary(object, key) {
  const { enumerable, writable } = Object.getOwnPropertyDescriptor(object, key) ?? {};
  if (typeof key === 'string' && enumerable && writable) return;
  throw new TypeError(`the property ${String(key)} is a symbol, an accessor, read-only or not enumerable; ${REMEDY}`);
}

/** @param {object} sample */
function refuseInheritedData(sample) {
  for (let level = Object.getPrototypeOf(sample); level && !isObjectPrototype(level); level = Object.getPrototypeOf(level)) {
    for (const key of Reflect.ownKeys(level)) {
      const found = Object.getOwnPropertyDescriptor(level, key) ?? {};
      if (!('value' in found) || typeof found.value === 'function' || key === Symbol.toStringTag || Object.hasOwn(sample, key)) continue;
      throw new TypeError(`the property ${String(key)} is on the prototype, which all actors share; make it static, or ${REMEDY}`);
    }
  }
}

/** @type {(sample: Fields, values: unknown[]) => Set<string>} */
function transientNames(sample, values) {
  return new Set(values.map((value) => {
    const names = Object.keys(sample).filter((name) => sample[name] === value);
    if (names.length === 1) return names[0];
    throw new TypeError(names.length === 0 ? 'the result of aspen.transient() must be the initial value of a field of the actor'
      : `the fields ${names.join(' and ')} hold one transient value; give each its own`);
  }));
}

/** @type {(made: Fields, actor: Fields) => void} a transient value may have kept the constructor's `this` */
function forward(made, actor) {
  for (const name of Object.keys(made)) {
    Reflect.defineProperty(made, name, {
      get: () => actor[name],
      set(value) {
        actor[name] = value;
      },
    });
  }
  Object.preventExtensions(made);
}

class DeclaredFields {
  #Class;
  #transient;

  /**
   * Throws if no object of the class can be saved and loaded.
   * @param {aspen.ActorClass} Class
   * @param {[sample: Fields, transients: unknown[]]} constructed from `sampleOf`
   */
  constructor(Class, [sample, transients]) {
    if ([isMap, isSet, isDate, isProxy].some((is) => is(sample))) {
      throw new TypeError(`${Class.name} is a built-in object, whose contents would not be saved; use a field, or ${OWN_FORMAT}`);
    }
    for (const key of Reflect.ownKeys(sample)) requireOrdinary(sample, key);
    refuseInheritedData(sample);
    this.#Class = Class;
    this.#transient = transientNames(sample, transients);
    const fields = this.storedIn(sample);
    for (const [name, value] of Object.entries(fields)) {
      if (name === UNSET) throw new TypeError(`the field ${UNSET} is reserved; rename it`);
      if (typeof value === 'function') throw new TypeError(`the field ${name} is a function; make it a method`);
      if (Class.schema === undefined && isObject(value) && !isPlain(value)) {
        throw notPlain(name, new Mismatch(`its default is a ${value.constructor?.name}, and it is not declared with aspen.transient()`));
      }
    }
    const [alias] = findAliases(fields);
    if (alias) throw aliasError(alias);
    this.names = new Names([...Object.keys(fields), ...fieldsOf(Class.schema).map(([name]) => name)]);
  }

  /** @type {() => Fields} with the values of a new object */
  create() {
    const made = new this.#Class();
    const actor = Object.setPrototypeOf({ ...made }, Object.getPrototypeOf(made));
    if (this.#transient.size > 0) forward(made, actor);
    return actor;
  }

  /** @type {(actor: Fields) => Fields} */
  storedIn(actor) {
    const fields = { ...actor };
    for (const name of this.#transient) delete fields[name];
    return fields;
  }

  /** @type {(actor: Fields, declared: Fields) => void} `declared` has the stored fields of a new object */
  refuseOthers(actor, declared) {
    for (const key of Reflect.ownKeys(actor)) {
      if (typeof key === 'string' && this.#transient.has(key)) continue;
      if (!Object.hasOwn(declared, key)) throw new TypeError(`the property ${String(key)} is not declared; ${REMEDY}`);
      requireOrdinary(actor, key);
    }
  }
}

/** @type {(Class: aspen.ActorClass) => [sample: Fields, transients: unknown[]]} */
const sampleOf = (Class) => withTransients(() => new Class());

/**
 * Adds the remedy to the language's own refusal of a #private member.
 * @type {(error: any) => unknown}
 */
function withRemedy(error) {
  if (error?.name !== 'TypeError' || !/private (member|field|method)|Receiver must be an instance/.test(error.message)) return error;
  const remedy = `an actor has no #private members; use a public field or a method that begins with _, or ${OWN_FORMAT}`;
  return new TypeError(`${error.message}: ${remedy}`, { cause: error });
}

module.exports = { DeclaredFields, sampleOf, withRemedy };
