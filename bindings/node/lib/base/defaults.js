// The options whose default depends on the program's release. See docs/reference/defaults.md.
'use strict';

const { AspenError } = require('../error.js');
const { BY_RELEASE, UNSTATED, VALUES } = require('../generated/defaults_gen.js');
const { warnOnce } = require('./warnings.js');

/** @import * as aspen from '../index.js' */
/** @typedef {keyof typeof VALUES} Option */
/** @typedef {Partial<Record<Option, string | undefined>>} Explicit */

/** The key of the release that a node or an App names. An App also adds it to the options of its handlers. */
const RELEASE = Symbol('release');

/** @type {(what: string, value: unknown, known: string[]) => void} */
function requireKnown(what, value, known) {
  if (value === undefined || known.some((one) => one === value)) return;
  const shown = typeof value === 'string' ? JSON.stringify(value) : `of the type ${typeof value}`;
  throw AspenError.local('INVALID_ARGUMENT', `${what} is ${shown}; use one of ${known.map((one) => `"${one}"`).join(', ')}`);
}

/** @type {(given: unknown, what?: string) => aspen.Release | undefined} */
function checkRelease(given, what = 'defaults') {
  if (given === '') return undefined;
  requireKnown(what, given, Object.keys(BY_RELEASE));
  return /** @type {aspen.Release | undefined} */ (given);
}

const environmentRelease = () => checkRelease(process.env.ASPEN_DEFAULTS?.trim(), '$ASPEN_DEFAULTS');

/** @type {(holder: object | undefined) => aspen.Release | undefined} */
const releaseOf = (holder) => holder && Reflect.get(holder, RELEASE);

/** @type {(release: string | undefined) => typeof UNSTATED} */
const defaultsOf = (release) => BY_RELEASE[/** @type {aspen.Release} */ (release)] ?? UNSTATED;

/** The options of one kind of actors or workflows, or of an App, and the warnings that they lead to. */
class Rules {
  #subject;
  #explicit;
  #stated;
  #table;

  /**
   * @param {string} subject such as "workflow order"
   * @param {Explicit} explicit
   * @param {string | undefined} stated the release that the program names
   * @param {string} release empty for the defaults of a program that names none
   */
  constructor(subject, explicit, stated, release = stated ?? '') {
    for (const [option, value] of Object.entries(explicit)) requireKnown(option, value, Reflect.get(VALUES, option));
    this.#subject = subject;
    this.#explicit = explicit;
    this.#stated = stated;
    this.#table = defaultsOf(release);
  }

  /** @param {{ defaults: string, namesRelease: boolean }} run it keeps the release with which it began */
  forRun({ defaults, namesRelease }) {
    return new Rules(this.#subject, this.#explicit, this.#stated, namesRelease ? defaults : '');
  }

  /** @type {(option: Option) => string} */
  get(option) {
    return this.#explicit[option] ?? this.#table[option];
  }

  get inheritsLifetime() {
    return this.#table.inheritLifetime;
  }

  get refusesLoss() {
    return this.get('lossyValues') === 'refuse';
  }

  get checksAllLosses() {
    return this.#explicit.lossyValues !== undefined || this.get('lossChecks') === 'all';
  }

  /**
   * Throws `error`, which says what a value loses, or logs it once for each `key`. Release 0.3 stored an alias too.
   * @type {(error: Error, key?: string, isAlias?: boolean) => void}
   */
  lose(error, key = error.message, isAlias = false) {
    if (this.refusesLoss) throw error;
    const hint = isAlias || this.#stated || this.#explicit.lossyValues ? ''
      : ". Set ASPEN_DEFAULTS=0.3 for the result of that release, or name the program's release";
    warnOnce('ASPEN_LOSSY_VALUE', this.#subject, key, `${error.message}. The defaults of release 0.4 refuse this${hint}`);
  }

  /**
   * Warns once that the option's default has changed a result, unless the program has chosen.
   * `release` is the last one that gave the other result.
   * @type {(option: Option, what: string, release?: aspen.Release) => void}
   */
  conflict(option, what, release = '0.2') {
    if (this.#stated !== undefined || this.#explicit[option] !== undefined) return;
    const remedy = `Set ASPEN_DEFAULTS=${release} for that result, or name the program's release in the option \`defaults\``;
    warnOnce('ASPEN_DEFAULTS', this.#subject, `option ${option}`, `${what}. ${remedy}`);
  }
}

module.exports = { RELEASE, Rules, checkRelease, defaultsOf, environmentRelease, releaseOf };
