// A program's handlers, started and stopped together. See types/app.d.ts.
'use strict';

const handlers = require('./app_handlers.js');
const { AppRun } = require('./app_run.js');
const { nanoseconds, text } = require('../call.js');
const { RELEASE, Rules, checkRelease, environmentRelease, releaseOf } = require('../base/defaults.js');
const { AspenError } = require('../error.js');
const { Node, connect } = require('../node.js');
const { storeTitle } = require('../storage/same_store.js');
const { isSignal } = require('../base/realm.js');
const { refuseGenerator } = require('../base/generators.js');

/** @import * as aspen from '../index.js' */
/** @import { Declared } from './app_handlers.js' */

const GRACE_MS = 25_000;  // Kubernetes kills a process after 30 s
const GRACE_MS_MAX = 86_400_000;

/** @typedef {{ node?: aspen.Node, storeName?: string, run?: AppRun }} State */

/**
 * In a simulation each start of a host has its own state, so that one App can run on several.
 * @type {{ stateOf?: (app: App) => State | undefined }}
 */
const simulated = {};

/** @type {{ store?: boolean }} whether the runner has set $ASPEN_STORE from its flag, which counts in every release */
const flags = {};

/** @type {<T extends object>(options: T | undefined, ...names: string[]) => Partial<T>} */
function onlyOptions(options, ...names) {
  const name = names.join(', ');
  if (isSignal(options)) throw new TypeError('pass the signal as an option: { signal }');
  if (options !== undefined && (typeof options !== 'object' || options === null)) {
    throw new TypeError(`options must be an object, such as { ${name} }`);
  }
  const unknown = Object.keys(options ?? {}).find((given) => !names.includes(given));
  const known = names.length === 1 ? `the only one is ${name}` : `the options are ${name}`;
  if (unknown !== undefined) throw new TypeError(`unknown option ${JSON.stringify(unknown)}; ${known}`);
  return options ?? {};
}

/** @implements {aspen.App} */
class App {
  #interceptors;
  #store;
  #release;
  #inheritLifetime;
  /** @type {WeakSet<aspen.Node>} */
  #intercepted = new WeakSet();
  /** @type {Map<string, Record<string, aspen.Handler>>} by service */
  #methods = new Map();
  /** @type {Map<string, aspen.ServeOptions>} */
  #serviceOptions = new Map();
  /** @type {Declared[]} all but the services */
  #handlers = [];
  /** @type {(() => unknown)[]} */
  #onStart = [];
  /** @type {(() => unknown)[]} */
  #onStop = [];
  /** @type {State} */
  #own = {};

  /** @param {aspen.AppOptions} [options] */
  constructor(options) {
    const { interceptors, store, inheritLifetime, defaults } =
      onlyOptions(options, 'interceptors', 'store', 'inheritLifetime', 'defaults');
    this.#release = checkRelease(defaults);
    this.#inheritLifetime = inheritLifetime;
    this.#interceptors = [...interceptors ?? []];
    this.#store = store === undefined ? undefined : text(store, 'store');
  }

  /** @type {aspen.App['job']} */
  job(kind, handler, options) {
    const chosen = { ...options, [RELEASE]: this.#release };
    this.#declare('job', kind, handler, ['job', 'workflow'], handlers.job(kind, handler, chosen, !!this.#inheritLifetime));
  }

  /** @type {aspen.App['workflow']} */
  workflow(kind, handler, options) {
    const chosen = { strict: true, ...options, [RELEASE]: this.#release };
    this.#declare('workflow', kind, handler, ['job', 'workflow'], handlers.workflow(kind, handler, chosen));
  }

  /** @type {aspen.App['consumer']} */
  consumer(queue, handler, options) {
    const chosen = { ...options, [RELEASE]: this.#release };
    this.#declare('consumer', queue, handler, ['consumer'], handlers.consumer(queue, handler, chosen));
  }

  /** @type {aspen.App['actor']} */
  actor(kind, Class, options) {
    const chosen = { ...options, [RELEASE]: this.#release };
    this.#declare('actor', kind, Class, ['actor'], handlers.actor(kind, Class, chosen, !!this.#inheritLifetime));
  }

  /** @type {aspen.App['daemon']} */
  daemon(kind, Class, options) {
    this.#declare('daemon', kind, Class, ['daemon'], handlers.daemon(kind, Class, { ...options }));
  }

  /** @type {aspen.App['subscriber']} */
  subscriber(pattern, handler, options) {
    const start = handlers.subscriber(pattern, /** @type {Function} */ (handler), { ...options }, this.#release);
    this.#declare('subscriber', pattern, handler, [], start);
  }

  /** @type {aspen.App['method']} */
  method(target, handler) {
    const [, service, name] = /^(.+)\.([^.]+)$/s.exec(text(target, "a method's name")) ?? [];
    if (name === undefined) throw new TypeError(`the method is ${JSON.stringify(target)}; name it "service.method"`);
    const methods = this.#methods.get(service) ?? {};
    this.#check(`method ${target}`, handler, Object.hasOwn(methods, name));
    this.#methods.set(service, { ...methods, [name]: handler });
  }

  /** @type {aspen.App['service']} */
  service(name, options) {
    this.#refuseRunning();
    this.#serviceOptions.set(text(name, "a service's name"), { ...this.#serviceOptions.get(name), ...options });
  }

  /** @type {aspen.App['onStart']} */
  onStart(hook) {
    this.#check('the start hook', hook, false);
    refuseGenerator(hook, 'the start hook');
    this.#onStart.push(hook);
  }

  /** @type {aspen.App['onStop']} */
  onStop(hook) {
    this.#check('the stop hook', hook, false);
    refuseGenerator(hook, 'the stop hook');
    this.#onStop.unshift(hook);
  }

  get node() {
    if (this.#state.node) return this.#state.node;
    throw AspenError.local('INVALID_ARGUMENT', 'the app has no node yet; await app.start() first');
  }

  get store() {
    return this.node.store(this.storeName);
  }

  // Not declared: the runner needs it before the start.
  get storeName() {
    return this.#state.storeName ?? this.#chooseStore();
  }

  get [RELEASE]() {
    return this.#release;
  }

  get handlers() {
    return this.#declared().map(({ title }) => title);
  }

  /** @type {aspen.App['start']} */
  async start(node, options) {
    const { graceMs = GRACE_MS } = onlyOptions(options, 'graceMs');
    if (graceMs !== 0) nanoseconds(graceMs, 'graceMs');
    if (graceMs > GRACE_MS_MAX) throw new RangeError(`graceMs is ${graceMs}; at most ${GRACE_MS_MAX}`);
    if (node !== undefined && !(node instanceof Node)) {
      throw new TypeError('node must be an open aspen.Node, or undefined to connect; await it first');
    }
    this.#refuseRunning();
    const unserved = [...this.#serviceOptions.keys()].find((name) => !this.#methods.has(name));
    if (unserved !== undefined) {
      throw AspenError.local('INVALID_ARGUMENT', `service ${unserved} has options, but no method is declared for it`);
    }
    const variable = process.env.ASPEN_STORE ?? '';
    const store = this.#state.storeName = this.#chooseStore(node);
    if (this.#store !== undefined && variable !== '' && variable !== store) {
      console.error('aspen: $ASPEN_STORE is "%s", but the program names %s, and works there', variable, storeTitle(store));
    }
    this.#state.run = new AppRun({
      open: async () => this.#use(node ?? await /** @type {Function} */ (connect)(undefined, { defaults: this.#release })),
      closesNode: node === undefined,
      graceMs,
      handlers: this.#declared(),
      store,
      onStart: this.#onStart,
      onStop: this.#onStop,
    });
    await this.#state.run.started;
  }

  /** @type {aspen.App['stop']} */
  async stop(options) {
    const { signal } = onlyOptions(options, 'signal');
    if (signal !== undefined && !isSignal(signal)) throw new TypeError('signal must be an AbortSignal');
    await this.#state.run?.stop(signal);
  }

  async wait() {
    const error = await this.#state.run?.ended;
    if (error !== undefined) throw error;
  }

  [Symbol.asyncDispose]() {
    return this.stop();
  }

  get #state() {
    return simulated.stateOf?.(this) ?? this.#own;
  }

  /** @param {aspen.Node} [node] */
  #chooseStore(node) {
    if (this.#store !== undefined) return this.#store;
    const variable = process.env.ASPEN_STORE ?? '';
    if (variable === '' || flags.store) return variable;
    const rules = new Rules('the app', {}, this.#release ?? (node ? releaseOf(node) : environmentRelease()));
    rules.conflict('store', `$ASPEN_STORE selects ${storeTitle(variable)}, but release 0.2 used the default store`);
    return rules.get('store') === 'environment' ? variable : '';
  }

  /** @param {aspen.Node} node */
  #use(node) {
    if (!this.#intercepted.has(node)) node.intercept(...this.#interceptors);
    this.#intercepted.add(node);
    return (this.#state.node = node);
  }

  /** @returns {Declared[]} */
  #declared() {
    const common = { inheritLifetime: this.#inheritLifetime, [RELEASE]: this.#release };
    const services = Array.from(this.#methods, ([name, methods]) => ({
      title: Object.keys(methods).map((method) => `method ${name}.${method}`).join(', '),
      start: handlers.service(name, methods, { ...common, ...this.#serviceOptions.get(name) }),
    }));
    return [...services, ...this.#handlers];
  }

  /**
   * @param {string} noun
   * @param {string} name
   * @param {unknown} handler
   * @param {string[]} rivals the nouns under which `name` must be free
   * @param {Declared['start']} start
   */
  #declare(noun, name, handler, rivals, start) {
    const title = `${noun} ${text(name, `a ${noun}'s name`)}`;
    const taken = this.#handlers.some((other) => rivals.some((rival) => other.title === `${rival} ${name}`));
    this.#check(title, handler, taken);
    refuseGenerator(/** @type {Function} */ (handler), title);
    this.#handlers.push({ title, start });
  }

  /** @type {(title: string, handler: unknown, taken: boolean) => void} */
  #check(title, handler, taken) {
    this.#refuseRunning();
    if (typeof handler !== 'function') throw new TypeError(`${title} needs a function`);
    if (taken) throw AspenError.local('ALREADY_EXISTS', `${title} is declared twice; remove one declaration`);
  }

  #refuseRunning() {
    if (this.#state.run?.running) throw AspenError.local('INVALID_ARGUMENT', 'the app is running; await app.stop() first');
  }
}

module.exports = { App, GRACE_MS, GRACE_MS_MAX, flags, simulated };
