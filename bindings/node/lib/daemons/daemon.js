// Registering, spawning and calling daemons. See types/daemon.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { putOptions } = require('../storage/blob.js');
const { bytes, count, nanoseconds, text, uint64 } = require('../call.js');
const { EVENT_KINDS, replayer } = require('./daemon_event.js');
const { DaemonHost } = require('./daemon_host.js');
const { AspenError } = require('../error.js');
const { sending } = require('../monitoring/interceptors.js');
const { headerList, invoke, kindVersion, knownOptions, prefixList, tagList } = require('../base/operation.js');
const { Supervised, Supervising, lifeOf } = require('./supervision.js');
const { refuseGenerator } = require('../base/generators.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

// No default methods: a default snapshot() would lose the state at the first migration.
class Daemon {}

/** @type {(info: api.DaemonInfo) => aspen.DaemonInfo} */
const toInfo = ({ isVolatile, life: _life, ...info }) => ({
  ...info,
  host: info.host || null,
  target: info.target || null,
  volatile: isVolatile,
  group: info.group || null,
  exitReason: info.exitReason || null,
  parent: info.parent || null,
  problem: info.problem || null,
  identity: info.identity || null,
});

/** @type {(raw: api.DaemonStats) => aspen.DaemonStatistics} */
const toStatistics = (raw) => ({
  position: raw.position,
  mailbox: Number(raw.mailbox),
  mailboxBytes: Number(raw.mailboxBytes),
  processed: Number(raw.processed),
  failed: Number(raw.failed),
  refused: Number(raw.refused),
  busyMs: raw.busyNs / 1e6,
  outputs: Number(raw.outputs),
  outputsPending: Number(raw.outputsPending),
  outputsDropped: Number(raw.outputsDropped),
  timers: Number(raw.timers),
  logBytes: Number(raw.logBytes),
  checkpointPosition: raw.checkpointPosition,
  stateBytes: Number(raw.stateBytes),
  quarantined: Number(raw.quarantined),
  snapshotError: raw.snapshotError,
});

/** @type {(raw: api.QuarantinedEvent) => aspen.QuarantinedEvent} */
const toQuarantined = ({ event, timeNs, ...raw }) => ({
  ...raw,
  kind: EVENT_KINDS[event] ?? 'message',
  source: raw.source || null,
  channel: raw.channel || null,
  target: raw.target || null,
  timeMs: timeNs / 1e6,
});

/** @type {(value: number | undefined, what: string) => number} */
const setting = (value, what) => Math.min(count(value, what) ?? 0, 2 ** 32 - 1);

const REQUIRED_METHODS = [['process'], ['snapshot', 'snapshotParts'], ['restore', 'restoreFrom']];
const SPAWN_OPTIONS = [
  'on', 'volatile', 'mailbox', 'rejectWhenFull', 'restartOnError', 'attemptsMax', 'checkpointIntervalMs', 'snapshot',
  'parent', 'tags', 'spread', 'where', 'wait',
];

/** @implements {aspen.DaemonHandle} */
class DaemonHandle extends Supervised {
  /** @type {Owner | null} */
  #owner;

  /**
   * @param {Owner} owner
   * @param {string} name
   * @param {bigint} life 0 follows the name
   */
  constructor(owner, name, life) {
    super(owner, name, () => this.#node, life);
    this.#owner = owner;
  }

  get #node() {
    if (this.#owner !== null) return this.#owner.handle;
    throw AspenError.local('INVALID_ARGUMENT', `the handle of daemon ${this.name} is closed; use daemons.get()`);
  }

  /** @type {aspen.DaemonHandle['call']} */
  async call(data, options) {
    return this.#deliver('daemon_call', api.daemonCall, data, options);
  }

  /** @type {aspen.DaemonHandle['send']} */
  async send(data, options) {
    await this.#deliver('daemon_send', api.daemonSend, data, options);
  }

  /**
   * @template T
   * @param {aspen.OutgoingKind} kind
   * @param {(...args: Parameters<typeof api.daemonCall>) => Promise<T>} submit
   * @param {aspen.Bytes} data
   * @param {aspen.DaemonEventOptions} [options]
   */
  #deliver(kind, submit, data, options) {
    const node = this.#node;
    return sending(/** @type {Owner} */ (this.#owner), { kind, name: this.name }, options, (final, optional) => {
      const { headers, ...call } = knownOptions(final, 'headers');
      return invoke(
        submit, node, call, this.name, bytes(data, 'an event'), replayer(), headerList(headers), optional, lifeOf(this));
    });
  }

  /** @type {aspen.DaemonHandle['subscribe']} */
  async subscribe(pattern, options) {
    await invoke(api.daemonSubscribe, this.#node, options, this.name, text(pattern, 'pattern'), lifeOf(this));
  }

  /** @type {aspen.DaemonHandle['follow']} */
  async follow(log, options) {
    const { start, ...call } = knownOptions(options, 'start');
    const first = uint64(start, 'start') ?? 0n;
    await invoke(api.daemonFollow, this.#node, call, this.name, text(log, 'log'), first, lifeOf(this));
  }

  /** @type {aspen.DaemonHandle['migrate']} */
  async migrate(options) {
    const { to, ...call } = knownOptions(options, 'to');
    const { host, epoch, pauseNs } =
      await invoke(api.daemonMigrate, this.#node, call, this.name, text(to ?? '', 'to'), lifeOf(this));
    return { host, epoch, pauseMs: pauseNs / 1e6 };
  }

  /** @type {aspen.DaemonHandle['info']} */
  async info(options) {
    return toInfo(await invoke(api.daemonGet, this.#node, options, this.name, lifeOf(this)));
  }

  /** @type {aspen.DaemonHandle['statistics']} */
  async statistics(options) {
    return toStatistics(await invoke(api.daemonStatistics, this.#node, options, this.name, lifeOf(this)));
  }

  /** @type {aspen.DaemonHandle['snapshot']} */
  async snapshot(options) {
    const parts = [];
    for await (const part of this.snapshotParts(options)) parts.push(part);
    return Buffer.concat(parts);
  }

  /** @type {aspen.DaemonHandle['snapshotToBlob']} */
  async snapshotToBlob(options) {
    const [call, replicas, pin, ttlNs, , code] = putOptions(knownOptions(options, 'replicas', 'pin', 'ttlMs', 'code'));
    const blob =
      await invoke(api.daemonSnapshotToBlob, this.#node, call, this.name, replicas, pin, ttlNs, code, lifeOf(this));
    return blob.digest;
  }

  /** @param {aspen.CallOptions} [options] */
  async *snapshotParts(options) {
    const { id, size } = await invoke(api.daemonSnapshot, this.#node, options, this.name, lifeOf(this));
    for (let offset = 0n; offset < size; ) {
      const part = await invoke(api.daemonSnapshotRead, this.#node, options, id, offset);
      offset += BigInt(part.length);
      yield part;
    }
  }

  /** @type {aspen.DaemonHandle['certificate']} */
  async certificate(options) {
    return invoke(api.daemonCertificate, this.#node, options, this.name, lifeOf(this));
  }

  /** @type {aspen.DaemonHandle['quarantined']} */
  async quarantined(options) {
    /** @type {aspen.QuarantinedEvent[]} */
    const all = [];
    for (;;) {
      const after = all.at(-1)?.id ?? 0n;
      const page = await invoke(api.daemonQuarantined, this.#node, options, this.name, after, lifeOf(this));
      if (page.length === 0) return all;
      all.push(...page.map(toQuarantined));
    }
  }

  /** @type {aspen.DaemonHandle['discard']} */
  async discard(id, options) {
    await invoke(api.daemonDiscard, this.#node, options, this.name, uint64(id, 'id') ?? 0n, lifeOf(this));
  }

  /** @type {aspen.DaemonHandle['retry']} */
  async retry(id, options) {
    await invoke(api.daemonRetry, this.#node, options, this.name, uint64(id, 'id') ?? 0n, lifeOf(this));
  }

  /** @type {aspen.DaemonHandle['stop']} */
  async stop(options) {
    await invoke(api.daemonStop, this.#node, options, this.name, lifeOf(this));
  }

  close() {
    this.#owner = null;
  }

  [Symbol.dispose]() {
    this.close();
  }
}

/**
 * @param {string} kind
 * @param {string} name
 * @param {aspen.SpawnOptions | undefined} options
 */
function spawnArguments(kind, name, options) {
  const { timeoutMs, signal, ...given } = knownOptions(options, ...SPAWN_OPTIONS);
  return /** @type {const} */ ([
    { timeoutMs, signal },
    text(kind, 'kind'),
    text(name, 'name'),
    text(given.on ?? '', 'on'),
    Boolean(given.volatile),
    setting(given.mailbox, 'mailbox'),
    Boolean(given.rejectWhenFull),
    Boolean(given.restartOnError),
    setting(given.attemptsMax, 'attemptsMax'),
    nanoseconds(given.checkpointIntervalMs, 'checkpointIntervalMs'),
    given.snapshot === undefined ? [] : [bytes(given.snapshot, 'snapshot')],
    text(given.parent ?? '', 'parent'),
    tagList(given.tags),
    text(given.spread ?? '', 'spread'),
    text(given.where ?? '', 'where'),
    Boolean(given.wait),
  ]);
}

/** @implements {aspen.Daemons} */
class Daemons extends Supervising {
  #owner;

  /** @param {Owner} owner */
  constructor(owner) {
    super(owner);
    this.#owner = owner;
  }

  /** @type {aspen.Daemons['register']} */
  async register(kind, Class, options) {
    if (typeof Class !== 'function' || !Class.prototype) throw new TypeError('a daemon kind must be a class');
    const lacks = (/** @type {string} */ name) => typeof Class.prototype[name] !== 'function';
    const missing = REQUIRED_METHODS.filter((choices) => choices.every(lacks)).map(([name]) => name);
    if (missing.length > 0) {
      throw new TypeError(`the daemon class ${Class.name || kind} needs these methods: ${missing.join(', ')}`);
    }
    for (const name of ['process', 'onExit', 'onControl', 'restore', 'restoreFrom']) {
      refuseGenerator(Object.getOwnPropertyDescriptor(Class.prototype, name)?.value, `the daemon's ${name}()`);
    }
    const { version, compatible = [], names, eventTimeoutMs, signed, ...call } =
      knownOptions(options, 'version', 'compatible', 'names', 'eventTimeoutMs', 'signed');
    if (!Array.isArray(compatible)) throw new TypeError('compatible must be an array of versions');
    const handle = await invoke(
      api.daemonRegister, this.#owner.handle, call, text(kind, 'kind'), true, kindVersion(version), prefixList(names),
      nanoseconds(eventTimeoutMs, 'eventTimeoutMs'), Boolean(signed),
      Array.from(compatible, (other) => kindVersion(other ?? null, 'a compatible version')),
    );
    this.#owner.hostsDaemons = true;
    return new DaemonHost(this.#owner, handle, kind, Class);
  }

  /** @type {aspen.Daemons['spawn']} */
  async spawn(kind, name, options) {
    const { life } = await invoke(api.daemonSpawn, this.#owner.handle, ...spawnArguments(kind, name, options));
    return new DaemonHandle(this.#owner, name, life);
  }

  /** @type {aspen.Daemons['get']} */
  async get(name, options) {
    await invoke(api.daemonGet, this.#owner.handle, options, text(name, 'name'), 0n);
    return new DaemonHandle(this.#owner, name, 0n);
  }

  /** @type {aspen.Daemons['verify']} */
  async verify(outputs, options) {
    const causes = outputs.map((output) => bytes(output.cause, 'a cause'));
    const data = outputs.map((output) => bytes(output.data, 'data'));
    const links = await invoke(api.daemonVerify, this.#owner.handle, options, causes, data);
    return links.map((link) => ({ ...link, index: Number(link.index) }));
  }

  /** @type {aspen.Daemons['verifyHistory']} */
  async verifyHistory(outputs, certificates, options) {
    const { network, partial = false, ...call } = knownOptions(options, 'network', 'partial');
    if (typeof partial !== 'boolean') throw new TypeError('partial must be true or false');
    if (!Array.isArray(certificates)) throw new TypeError('certificates must be an array, also if there is only one');
    const links = await invoke(
      api.daemonVerifyHistory, this.#owner.handle, call,
      [network].flat().map((id) => text(id, 'network')),
      certificates.map((certificate) => bytes(certificate, 'a certificate')),
      outputs.map((output) => bytes(output.cause, 'a cause')),
      outputs.map((output) => bytes(output.data, 'data')),
      partial,
    );
    return links.map((link) => ({ ...link, index: Number(link.index) }));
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

module.exports = { Daemon, DaemonHandle, Daemons, spawnArguments };
