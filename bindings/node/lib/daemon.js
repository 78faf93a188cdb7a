// Registering, spawning and calling daemons. See types/daemon.d.ts.
'use strict';

const api = require('./api_gen.js');
const { bytes, text } = require('./call.js');
const { DaemonHost } = require('./daemon_host.js');
const { AspenError } = require('./error.js');
const { invoke, knownOptions } = require('./operation.js');

/** @import * as aspen from './index.js' */
/** @import { Owner } from './operation.js' */

// No default methods: a default snapshot() would lose the state at the first migration.
class Daemon {}

/** @type {(info: api.DaemonInfo) => aspen.DaemonInfo} */
const toInfo = (info) => ({ ...info, host: info.host || null });

/** @implements {aspen.DaemonHandle} */
class DaemonHandle {
  /** @type {Owner | null} */
  #owner;

  /**
   * @param {Owner} owner
   * @param {string} name
   */
  constructor(owner, name) {
    this.name = name;
    this.#owner = owner;
  }

  get #node() {
    if (this.#owner !== null) return this.#owner.handle;
    throw AspenError.local('INVALID_ARGUMENT', `the handle of daemon ${this.name} is closed; use daemons.get()`);
  }

  /** @type {aspen.DaemonHandle['call']} */
  async call(data, options) {
    return invoke(api.daemonCall, this.#node, options, this.name, bytes(data, 'an event'));
  }

  /** @type {aspen.DaemonHandle['send']} */
  async send(data, options) {
    await invoke(api.daemonSend, this.#node, options, this.name, bytes(data, 'an event'));
  }

  /** @type {aspen.DaemonHandle['subscribe']} */
  async subscribe(pattern, options) {
    await invoke(api.daemonSubscribe, this.#node, options, this.name, text(pattern, 'pattern'));
  }

  /** @type {aspen.DaemonHandle['migrate']} */
  async migrate(options) {
    const { to, ...call } = knownOptions(options, 'to');
    const { host, epoch, pauseNs } = await invoke(api.daemonMigrate, this.#node, call, this.name, text(to ?? '', 'to'));
    return { host, epoch, pauseMs: pauseNs / 1e6 };
  }

  /** @type {aspen.DaemonHandle['info']} */
  async info(options) {
    return toInfo(await invoke(api.daemonGet, this.#node, options, this.name));
  }

  /** @type {aspen.DaemonHandle['stop']} */
  async stop(options) {
    await invoke(api.daemonStop, this.#node, options, this.name);
  }

  close() {
    this.#owner = null;
  }

  [Symbol.dispose]() {
    this.close();
  }
}

/** @implements {aspen.Daemons} */
class Daemons {
  #owner;

  /** @param {Owner} owner */
  constructor(owner) {
    this.#owner = owner;
  }

  /** @type {aspen.Daemons['register']} */
  async register(kind, Class, options) {
    if (typeof Class !== 'function' || !Class.prototype) throw new TypeError('a daemon kind must be a class');
    const missing = ['process', 'snapshot', 'restore'].filter((name) => typeof Class.prototype[name] !== 'function');
    if (missing.length > 0) {
      throw new TypeError(`the daemon class ${Class.name || kind} needs these methods: ${missing.join(', ')}`);
    }
    const handle = await invoke(api.daemonRegister, this.#owner.handle, options, text(kind, 'kind'));
    return new DaemonHost(this.#owner, handle, kind, Class);
  }

  /** @type {aspen.Daemons['spawn']} */
  async spawn(kind, name, options) {
    const { on, ...call } = knownOptions(options, 'on');
    const host = text(on ?? '', 'on');
    await invoke(api.daemonSpawn, this.#owner.handle, call, text(kind, 'kind'), text(name, 'name'), host);
    return new DaemonHandle(this.#owner, name);
  }

  /** @type {aspen.Daemons['get']} */
  async get(name, options) {
    await invoke(api.daemonGet, this.#owner.handle, options, text(name, 'name'));
    return new DaemonHandle(this.#owner, name);
  }

  /** @type {aspen.Daemons['list']} */
  async list(options) {
    /** @type {aspen.DaemonInfo[]} */
    const all = [];
    for (;;) {
      const page = await invoke(api.daemonList, this.#owner.handle, options, all.at(-1)?.name ?? '');
      if (page.length === 0) return all;
      all.push(...page.map(toInfo));
    }
  }
}

module.exports = { Daemon, Daemons };
