// Supervisors, groups, links, monitors and draining. See types/supervision.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const named = require('../generated/named_gen.js');
const { nanoseconds, text } = require('../call.js');
const { refuseInDaemon } = require('./daemon_event.js');
const { AspenError } = require('../error.js');
const { encodeValue } = require('../jobs/job_attempt.js');
const { sending } = require('../monitoring/interceptors.js');
const { knownOptions, tagList } = require('../base/operation.js');
const { PARTY, relate } = require('../base/party.js');
const { rulesOf } = require('../base/handle_rules.js');
const { Reader } = require('../base/reader.js');
const { positive, statesRights, texts: textList } = require('../base/values.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

/** @type {(daemon: aspen.DaemonHandle | string) => string} */
const nameOf = (daemon) => (daemon instanceof Supervised ? daemon.name : text(daemon, 'a daemon name'));

/**
 * The lives of the daemon handles that refuse a later daemon of their name.
 * @type {WeakMap<object, bigint>}
 */
const lives = new WeakMap();

/** @type {(daemon: object | string) => bigint} */
const lifeOf = (daemon) => (typeof daemon === 'string' ? 0n : lives.get(daemon) ?? 0n);

/**
 * A child's name, kind, restart policy, tags, predicate and settings, and the payload and rights of a job.
 * @typedef {{ texts: string[], payload?: Uint8Array, rights?: string }} Row
 * @typedef {aspen.Child | aspen.JobChild | aspen.Supervisor} AnyChild
 */

/** @type {(child: aspen.Child, prefix: string) => Row} */
function daemonRow(child, prefix) {
  const { kind, name, restart = '', tags, where = '', shutdownMs = 0, ...rest } = child;
  const [unknown] = Object.keys(rest);
  if (unknown) {
    const known = 'kind, name, restart, tags, where and shutdownMs';
    throw new TypeError(`a child has ${known}, but not ${JSON.stringify(unknown)}`);
  }
  const texts = [
    prefix + text(name, "a child's name"), text(kind, "a child's kind"), text(restart, 'restart'),
    tagList(tags).join(' '), text(where, 'where'),
    shutdownMs === 0 ? '' : `shutdown_ns=${nanoseconds(shutdownMs, 'shutdownMs')}`,
  ];
  return { texts };
}

/** @type {(child: aspen.JobChild, prefix: string) => Row} */
function jobRow(child, prefix) {
  const {
    job, name, payload: value, restart = '', tags, attemptsMax = 1, attemptTimeoutMs, shutdownMs,
    allow = [], secrets = [], paths = [], ...rest
  } = child;
  const [unknown] = Object.keys(rest);
  if (unknown) {
    const known = 'job, name, payload, restart, tags, attemptsMax, attemptTimeoutMs, shutdownMs, allow, secrets and paths';
    throw new TypeError(`a child that is a job has ${known}, but not ${JSON.stringify(unknown)}`);
  }
  const [payload, json] = encodeValue(value);
  const settings = [
    `job=${json ? 'json' : 'bytes'}`,
    `attempts_max=${positive(attemptsMax, 'attemptsMax')}`,
    `attempt_timeout_ns=${nanoseconds(attemptTimeoutMs, 'attemptTimeoutMs')}`,
  ];
  if (shutdownMs !== undefined) settings.push(`shutdown_ns=${nanoseconds(shutdownMs, 'shutdownMs')}`);
  const texts = [
    prefix + text(name, "a child's name"), text(job, "a child's job"), text(restart, 'restart'),
    tagList(tags).join(' '), '', settings.join(' '),
  ];
  const rights = { allow: textList(allow, 'allow'), secrets: textList(secrets, 'secrets'), paths: textList(paths, 'paths') };
  return { texts, payload, rights: statesRights(child) ? JSON.stringify(rights) : '' };
}

/** @type {(child: aspen.Supervisor, prefix: string) => Row[]} */
function supervisorRows(child, prefix) {
  const { name, children, strategy = 'one_for_one', restartsMax, periodMs, backoffMs, backoffMaxMs, ...rest } = child;
  const [unknown] = Object.keys(rest);
  if (unknown) throw new TypeError(`a nested supervisor has no option ${JSON.stringify(unknown)}`);
  const path = prefix + text(name, "a child's name");
  const settings = [
    `strategy=${text(strategy, 'strategy')}`,
    `restarts_max=${restartsMax === undefined ? 0 : positive(restartsMax, 'restartsMax')}`,
    `period_ns=${nanoseconds(periodMs, 'periodMs')}`,
    `backoff_ns=${nanoseconds(backoffMs, 'backoffMs')}`,
    `backoff_max_ns=${nanoseconds(backoffMaxMs, 'backoffMaxMs')}`,
  ];
  return [{ texts: [path, '', '', '', '', settings.join(' ')] }, ...childRows(children, `${path}/`)];
}

/**
 * The children on all levels.
 * @type {(children: readonly AnyChild[], prefix: string) => Row[]}
 */
function childRows(children, prefix) {
  if (!Array.isArray(children)) throw new TypeError('children must be an array of { kind, name }');
  return Array.from(children).flatMap((/** @type {AnyChild} */ child) => {
    if (typeof child !== 'object' || child === null) throw new TypeError('a child must be { kind, name }');
    if ('children' in child) return supervisorRows(child, prefix);
    return ['job' in child ? jobRow(child, prefix) : daemonRow(child, prefix)];
  });
}

/** @param {readonly AnyChild[]} children */
function childLists(children) {
  const rows = childRows(children, '');
  const [names, kinds, restarts, tags, where, settings] =
    Array.from({ length: 6 }, (_, column) => rows.map((row) => row.texts[column]));
  const payloads = rows.map((row) => row.payload ?? new Uint8Array());
  return { names, kinds, restarts, tags, where, settings, payloads, rights: rows.map((row) => row.rights ?? '') };
}

/** @implements {aspen.DaemonGroup} */
class DaemonGroup {
  #owner;
  #life;
  #closed = false;
  #stopped = false;

  /**
   * @param {Owner} owner
   * @param {Pick<api.DaemonGroup, 'name' | 'kind' | 'life'>} group a life of 0 follows the name
   */
  constructor(owner, { name, kind, life }) {
    this.name = name;
    this.kind = kind;
    this.#life = life;
    this.#owner = owner;
  }

  get #node() {
    if (this.#stopped && this.kind === 'supervisor') {
      throw AspenError.local('NOT_FOUND', `this handle has stopped the supervisor ${this.name}; look up a new one`);
    }
    if (!this.#closed) return this.#owner.handle;
    throw AspenError.local('INVALID_ARGUMENT', `the handle of group ${this.name} is closed; use daemons.group()`);
  }

  /** @type {aspen.DaemonGroup['call']} */
  async call(data, options) {
    return this.#deliver('daemon_call', named.daemonGroupCall, data, options);
  }

  /** @type {aspen.DaemonGroup['send']} */
  async send(data, options) {
    await this.#deliver('daemon_send', named.daemonGroupSend, data, options);
  }

  /**
   * @template T
   * @param {aspen.OutgoingKind} kind
   * @param {(...args: Parameters<typeof named.daemonGroupCall>) => Promise<T>} submit
   * @param {aspen.Bytes} data
   * @param {aspen.DaemonEventOptions & { key?: aspen.Bytes | undefined }} [options]
   */
  #deliver(kind, submit, data, options) {
    return sending(this.#owner, { kind, name: this.name }, options,
      (final, headersOptional) => submit(this.#node, this.name, data, final, { headersOptional, life: this.#life }));
  }

  /** @type {aspen.DaemonGroup['info']} */
  async info(options) {
    return named.toDaemonGroupInfo(await named.daemonGroupGet(this.#node, this.name, options, { life: this.#life }));
  }

  /** @type {aspen.DaemonGroup['members']} */
  async members(options) {
    return named.daemonGroupMembers(this.#node, this.name, options, { life: this.#life });
  }

  /** @type {aspen.DaemonGroup['resize']} */
  async resize(size, options) {
    await named.daemonGroupResize(this.#node, this.name, size, options, { life: this.#life });
  }

  /** @type {aspen.DaemonGroup['add']} */
  async add(child, options) {
    const { names, kinds, ...lists } = childLists([child]);
    await named.daemonSupervisorAdd(this.#node, this.name, names, kinds, options, { ...lists, life: this.#life });
  }

  /** @type {aspen.DaemonGroup['remove']} */
  async remove(child, options) {
    await named.daemonSupervisorRemove(this.#node, this.name, child, options, { life: this.#life });
  }

  /** @type {aspen.DaemonGroup['resume']} */
  async resume(options) {
    await named.daemonGroupResume(this.#node, this.name, options, { life: this.#life });
  }

  /** @type {aspen.DaemonGroup['stop']} */
  async stop(options) {
    await named.daemonGroupStop(this.#node, this.name, options, { life: this.#life });
    this.#stopped = true;
  }

  close() {
    this.#closed = true;
  }

  [Symbol.dispose]() {
    this.close();
  }
}

/** @implements {aspen.Supervised} */
class Supervised {
  #owner;
  #node;

  /**
   * @param {Owner} owner
   * @param {string} name
   * @param {() => api.NodeHandle} node throws once the handle is closed
   * @param {bigint} life 0 follows the name
   */
  constructor(owner, name, node, life) {
    lives.set(this, life);
    this.name = name;
    this.#owner = owner;
    this.#node = node;
  }

  [PARTY]() {
    return [this.name, lifeOf(this)];
  }

  /** @type {aspen.Supervised['link']} */
  async link(other, options) {
    await relate(named.daemonLink, this.#node(), this, other, options);
  }

  /** @type {aspen.Supervised['unlink']} */
  async unlink(other, options) {
    await relate(named.daemonUnlink, this.#node(), this, other, options);
  }

  /** @type {aspen.Supervised['monitor']} */
  async monitor(other, options) {
    await relate(named.daemonMonitor, this.#node(), this, other, options);
  }

  /** @type {aspen.Supervised['demonitor']} */
  async demonitor(other, options) {
    await relate(named.daemonDemonitor, this.#node(), this, other, options);
  }

  /** @type {aspen.Supervised['exits']} */
  async exits(options) {
    const exits = await named.daemonExitsOpen(this.#node(), this.name, options, { life: lifeOf(this) });
    const { handle } = this.#owner;
    return new Reader(
      rulesOf(handle).uniformEndings ? { handle, closed: false } : this.#owner,  // a closed node is not the last exit
      (read) => named.daemonExitsNext(exits, read),
      () => api.daemonExitsClose(exits),
      options?.signal);
  }

  /** @type {aspen.Supervised['kill']} */
  async kill(message, options) {
    await named.daemonKill(this.#node(), this.name, message ?? '', options, { life: lifeOf(this) });
  }

  /** @type {aspen.Supervised['resume']} */
  async resume(options) {
    await named.daemonResume(this.#node(), this.name, options, { life: lifeOf(this) });
  }
}

/** @implements {aspen.Supervising} */
class Supervising {
  #owner;

  /** @param {Owner} owner */
  constructor(owner) {
    this.#owner = owner;
  }

  /** @type {aspen.Supervising['supervise']} */
  async supervise(name, children, options) {
    const { names, kinds, ...lists } = childLists(children);
    const group = await named.daemonSupervise(this.#owner.handle, name, names, kinds, options, lists);
    return new DaemonGroup(this.#owner, group);
  }

  /** @type {aspen.Supervising['replicaGroup']} */
  async replicaGroup(kind, name, size, options) {
    return new DaemonGroup(this.#owner, await named.daemonReplicaGroup(this.#owner.handle, kind, name, size, options));
  }

  /** @type {aspen.Supervising['forkGroup']} */
  async forkGroup(parent, name, size, options) {
    const parentLife = lifeOf(parent);
    const group = await named.daemonForkGroup(this.#owner.handle, nameOf(parent), name, size, options, { parentLife });
    return new DaemonGroup(this.#owner, group);
  }

  /** @type {aspen.Supervising['standbyGroup']} */
  async standbyGroup(kind, name, size, options) {
    return new DaemonGroup(this.#owner, await named.daemonStandbyGroup(this.#owner.handle, kind, name, size, options));
  }

  /** @type {aspen.Supervising['group']} */
  async group(name, options) {
    const group = await named.daemonGroupGet(this.#owner.handle, name, options);
    return new DaemonGroup(this.#owner, { ...group, life: 0n });
  }

  /** @type {aspen.Supervising['groups']} */
  async groups(options) {
    /** @type {aspen.DaemonGroupInfo[]} */
    const all = [];
    for (;;) {
      const page = await named.daemonGroupList(this.#owner.handle, all.at(-1)?.name ?? '', options);
      if (page.length === 0) return all;
      all.push(...page.map(named.toDaemonGroupInfo));
    }
  }

  /** @type {aspen.Supervising['hosts']} */
  async hosts(options) {
    return named.hostList(this.#owner.handle, options);
  }

  /** @type {aspen.Supervising['cordon']} */
  async cordon(nodeId, options) {
    refuseInDaemon();
    await named.hostCordon(this.#owner.handle, nodeId, options);
  }

  /** @type {aspen.Supervising['uncordon']} */
  async uncordon(nodeId, options) {
    refuseInDaemon();
    await named.hostUncordon(this.#owner.handle, nodeId, options);
  }

  /** @type {aspen.Supervising['drain']} */
  async drain(nodeId, options) {
    refuseInDaemon();
    const { progress = () => {}, ...call } = knownOptions(options, 'progress');
    if (typeof progress !== 'function') throw new TypeError('progress must be a function');
    let host = await named.hostDrain(this.#owner.handle, nodeId, call);
    for (;;) {
      await progress({ ...host });
      if (host.state === 'drained') return;
      host = await named.hostDrainWait(this.#owner.handle, host.id, BigInt(host.daemons), call);
    }
  }
}

/**
 * Moves a closing node's daemons. Never rejected: those that do not move restart on other hosts.
 * @type {(owner: Owner) => Promise<unknown>}
 */
const handOver = (owner) => named.daemonHandOver(owner.handle).catch(() => {});

module.exports = { DaemonGroup, Supervised, Supervising, childLists, handOver, lifeOf, nameOf };
