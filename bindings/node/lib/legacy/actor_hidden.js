// Finds the state of an actor that is not in its enumerable fields: defaults on the prototype, fields that are not
// enumerable, symbols, and #private fields that a compiler has turned into WeakMaps.
//
// Such a place often holds a constant or a service, so it matters only when a call changes it. A changed value is saved
// if the place has a name, and is otherwise a loss. The call gets a copy of the data there, unless a change would be a
// loss that the rules accept: then the place may be a cache that the actors share on purpose.
'use strict';

const { isDate, isMap, isSet } = require('node:util/types');
const { mayDeclare } = require('../actors/actor_names.js');
const { withTransients } = require('../actors/actor_transient.js');
const { OWN_FORMAT, difference, hasBehaviour, isObject } = require('../actors/actor_value.js');
const {
  PRIVATE_DECLARATION, PRIVATE_USE, copyOf, hasPrivateFields, isData, keepsTypes, privateFieldOf,
} = require('./actor_guesses.js');
const { isObjectPrototype } = require('../base/realm.js');

/** @import * as aspen from '../index.js' */
/** @import { Rules } from '../base/defaults.js' */
/**
 * `name` is set if the value can be stored under it. `write` returns whether it could.
 * @typedef {{ label: string, name?: string | undefined, inherited?: boolean, read(actor: any): unknown,
 *   write(actor: any, value: unknown): boolean }} Place
 * @typedef {{ place: Place, before: unknown, given: unknown, shared?: boolean }} Watched
 */

// How TypeScript, esbuild, Babel and swc create a #private field, and how the first two assign it.
const COMPILED_CREATION = /([\w$]+)\.set\(this,|(?:__privateAdd|FieldInitSpec|field_init)\(this, (?![\w$]*_instances\b)([\w$]+)/g;
const COMPILED_ASSIGNMENT = /(?:PrivateFieldSet\)?|__privateSet|__privateWrapper)\(this, (?![\w$]*_instances\b)([\w$]+)/;
const WEAK_MAP_ASSIGNMENT = /\b(?!Reflect\b|_\.)([\w$]+)\.set\(this,/;

const STORED = Symbol('differs from every value, so the field is saved again');

/** @type {(label: string) => TypeError} */
const notSaved = (label) => new TypeError(`${label} would not be saved; make it a public field, or ${OWN_FORMAT}`);

/** @type {(variable: string, Class: Function) => string} `_Cart_count` was `#count` */
const compiledName = (variable, Class) => (variable.startsWith('_')
  ? `#${variable.replace(`_${Class.name}_`, '_').slice(1)}`
  : `the field in the WeakMap ${variable}`);

/** @type {(Class: aspen.ActorClass) => any[]} the base class first */
function prototypesOf(Class) {
  const levels = [];
  for (let level = Class.prototype; level && !isObjectPrototype(level); level = Object.getPrototypeOf(level)) {
    levels.unshift(level);
  }
  return levels;
}

/**
 * Reports what the source shows to be lost. No rules accept `this.#field`.
 * @type {(Class: aspen.ActorClass, rules: Rules) => void}
 */
function checkPrivateFields(Class, rules) {
  const used = privateFieldOf(Class, [PRIVATE_USE]);
  if (used) throw notSaved(used);
  const declared = privateFieldOf(Class, [PRIVATE_DECLARATION]);
  if (declared) rules.lose(notSaved(declared));
  for (const level of prototypesOf(Class)) {
    for (const [name, { value, set }] of Object.entries(Object.getOwnPropertyDescriptors(level))) {
      if (name === 'constructor' || typeof (set ?? value) !== 'function') continue;
      const source = Function.prototype.toString.call(set ?? value);
      const [, variable] = COMPILED_ASSIGNMENT.exec(source) ?? (set && WEAK_MAP_ASSIGNMENT.exec(source)) ?? [];
      if (variable) rules.lose(notSaved(compiledName(variable, level.constructor)));
    }
  }
}

/**
 * A new object, and the WeakMaps in which its constructor put it. Nothing else reveals them in minified code.
 * @type {(Class: aspen.ActorClass) => [sample: any, maps: WeakMap<object, unknown>[]]}
 */
function construct(Class) {
  const { set } = WeakMap.prototype;
  /** @type {[WeakMap<object, unknown>, object][]} */
  const entries = [];
  /** @type {(this: WeakMap<object, unknown>, key: object, value: unknown) => unknown} */
  function recordingSet(key, value) {
    entries.push([this, key]);
    return set.call(this, key, value);
  }
  Reflect.set(WeakMap.prototype, 'set', recordingSet);
  try {
    const sample = new Class();
    return [sample, [...new Set(entries.filter(([, key]) => key === sample).map(([map]) => map))]];
  } finally {
    Reflect.set(WeakMap.prototype, 'set', set);
  }
}

/** @type {(Class: aspen.ActorClass, maps: WeakMap<object, unknown>[]) => Place[]} */
function weakPlaces(Class, maps) {
  const labels = new Set(prototypesOf(Class).flatMap(({ constructor }) => [...String(constructor).matchAll(COMPILED_CREATION)]
    .map((match) => compiledName(match[1] ?? match[2], constructor))));
  return maps.map((map, index) => ({
    label: labels.size === maps.length ? [...labels][index] : `a #private field of ${Class.name}`,
    read: (actor) => map.get(actor),
    write: (actor, value) => Boolean(map.set(actor, value)),
  }));
}

/** @type {(key: string | symbol, writable: boolean) => Place} */
const inheritedPlace = (key, writable) => ({
  label: `the field ${String(key)}`,
  name: writable && typeof key === 'string' ? key : undefined,
  inherited: true,
  read: (actor) => actor[key],
  write: (actor, value) => Reflect.defineProperty(actor, key, { value, writable, configurable: true }),
});

/** @type {(actor: object) => Map<string | symbol, Place>} those that hold a value, and are symbols or not enumerable */
function ownPlaces(actor) {
  const places = new Map();
  const keys = Reflect.ownKeys(actor);
  if (keys.length === Object.keys(actor).length) return places;
  for (const key of keys) {
    const { enumerable, writable } = /** @type {PropertyDescriptor} */ (Object.getOwnPropertyDescriptor(actor, key));
    if (writable === undefined || (enumerable && typeof key === 'string') || (key === 'length' && Array.isArray(actor))) continue;
    places.set(key, /** @type {Place} */ ({
      label: `the field ${String(key)}`,
      name: writable && typeof key === 'string' ? key : undefined,
      read: (object) => object[key],
      write: (object, value) => Reflect.set(object, key, value),
    }));
  }
  return places;
}

/** The hidden places of one class. Its constructor runs once to find them. */
class HiddenState {
  #rules;
  #schema;
  #weak;
  #hasTransients;
  /** @type {Set<string>} the labels of the shared places that calls have changed, which need no more copies */
  #changing = new Set();
  /** @type {Map<string | symbol, boolean>} whether each value on the prototype is writable */
  #inherited = new Map();

  /**
   * @param {aspen.ActorClass} Class
   * @param {Rules} rules
   */
  constructor(Class, rules) {
    this.#rules = rules;
    this.#schema = Class.schema;
    const [[sample, maps], transients] = withTransients(() => construct(Class));
    this.#hasTransients = transients.length > 0;
    const own = Object.entries(Object.getOwnPropertyDescriptors(sample));
    this.sample = sample;
    this.#weak = weakPlaces(Class, maps);
    /** Accessors of the object itself, which may keep their value in a closure. */
    this.accessors = own.filter(([, { set }]) => set).map(([name]) => name);
    for (const level of prototypesOf(Class)) {
      for (const key of Reflect.ownKeys(level)) {
        const { value, writable } = /** @type {PropertyDescriptor} */ (Object.getOwnPropertyDescriptor(level, key));
        if (writable !== undefined && !hasBehaviour(value)) this.#inherited.set(key, writable);
      }
    }
    this.names = [...own.map(([name]) => name), ...this.#inherited.keys()].filter((key) => typeof key === 'string');
  }

  /** Throws if no object of the class can be saved and loaded. */
  check() {
    const { sample } = this;
    if (this.#hasTransients) throw new TypeError("aspen.transient needs the 0.5 defaults; open the node with `defaults: '0.5'`");
    if (isMap(sample) || isSet(sample) || isDate(sample)) this.#rules.lose(notSaved('the contents of the built-in base class'));
    for (const [name, { enumerable, writable, set }] of Object.entries(Object.getOwnPropertyDescriptors(sample))) {
      if (!enumerable || writable || set) continue;
      throw new TypeError(`the field ${name} could not be loaded; make it writable, or ${OWN_FORMAT}`);
    }
  }

  /**
   * Gives a loaded object its own copies, and notes their values.
   * @type {(actor: any, isStored: (name: string) => boolean) => Map<unknown, Watched>}
   */
  watch(actor, isStored) {
    /** @type {Map<unknown, Place>} */
    const places = ownPlaces(actor);
    for (const place of this.#weak) places.set(place, place);
    for (const [key, writable] of this.#inherited) {
      if (Object.hasOwn(actor, key) || !isObject(actor[key]) || this.#ignores(key)) continue;
      const place = inheritedPlace(key, writable);
      if (this.#changing.has(place.label) || isData(actor[key])) places.set(key, place);
    }
    const watched = new Map();
    for (const [key, place] of places) {
      if (this.#ignores(key)) continue;
      if (place.name !== undefined && Object.hasOwn(actor, place.name) && isStored(place.name)) {
        watched.set(key, { place, before: STORED, given: STORED });
        continue;
      }
      const value = place.read(actor);
      const shared = !this.#rules.refusesLoss
        && (place.name === undefined || !(mayDeclare(this.#schema, place.name) || keepsTypes(value)));
      let before = value;
      if (shared && this.#changing.has(place.label)) {
        watched.set(key, { place, before, given: value });
        continue;
      }
      if (isData(value)) {
        const copy = copyOf(value);
        if (shared) before = copy;
        else if (copy !== value && !place.write(actor, copy)) [before, place.name] = [copy, undefined];
      } else if (typeof key !== 'string' && value !== place.read(this.sample)) {
        before = this.#snapshot(place, value);
      }
      watched.set(key, { place, before, given: place.read(actor), shared });
    }
    return watched;
  }

  /** @type {(key: unknown) => boolean} whether the rules say that the place is no part of the state */
  #ignores(key) {
    return typeof key === 'string' && this.#rules.get('actorState') === 'fields';
  }

  /** @type {(place: Place, value: unknown) => unknown} of a private object that belongs to one actor */
  #snapshot(place, value) {
    /** @type {object[]} */
    const opaque = [];
    const copy = copyOf(value, opaque);
    if (opaque.some((object) => !(object instanceof URL) && hasPrivateFields(object))) this.#rules.lose(notSaved(place.label));
    return copy;
  }

  /**
   * The names of the hidden fields to save. A change of one that cannot be saved is a loss.
   * @type {(actor: any, watched: Map<unknown, Watched>) => string[]}
   */
  changed(actor, watched) {
    const names = [];
    for (const { place, before, given, shared } of watched.values()) {
      const value = place.read(actor);
      if (place.name === undefined) {
        if (!difference(value, before)) continue;
        this.#rules.lose(notSaved(place.label));
        this.#changing.add(place.label);
        continue;
      }
      const isService = hasBehaviour(value) && (before === null || before === undefined || hasBehaviour(before));
      const inherits = !shared && !Object.hasOwn(actor, place.name) && place.name in actor;
      const assigned = !Object.is(value, given);
      if (isService || inherits || !(assigned || difference(value, before))) continue;
      if (shared && !assigned) this.#changing.add(place.label);
      // Without the copy in its place, the assignment would have made an ordinary field.
      if (place.inherited && assigned) Object.defineProperty(actor, place.name, { value, enumerable: true });
      else names.push(place.name);
    }
    for (const [key, place] of ownPlaces(actor)) {
      if (watched.has(key) || this.#ignores(key)) continue;
      if (typeof key === 'symbol') this.#rules.lose(notSaved(place.label));
      else if (!hasBehaviour(actor[key])) names.push(key);
    }
    return names;
  }
}

module.exports = { HiddenState, checkPrivateFields, notSaved };
