// Supervisors, groups, links, monitors and draining. See types/supervision.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { bytes, count, nanoseconds, text } = require('../call.js');
const { refuseInDaemon } = require('./daemon_event.js');
const { AspenError } = require('../error.js');
const { sending } = require('../monitoring/interceptors.js');
const { headerList, invoke, knownOptions, tagList } = require('../base/operation.js');
const { Reader } = require('../base/reader.js');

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

/** @type {(group: api.DaemonGroup) => aspen.DaemonGroupInfo} */
const toGroupInfo = ({ name, kind, size, failure }) => ({ name, kind, size, failure });

/** @type {(host: api.HostInfo) => aspen.HostInfo} */
const toHost = (host) => ({ ...host, daemons: Number(host.daemons) });

/** @type {(value: number, what: string) => number} */
function positive(value, what) {
  if (!(count(value, what) > 0)) throw new RangeError(`${what} must be at least 1`);
  return value;
}

/** @type {(child: aspen.Child, prefix: string) => string[]} */
function daemonRow(child, prefix) {
  const { kind, name, restart = '', tags, where = '', shutdownMs = 0, ...rest } = child;
  const [unknown] = Object.keys(rest);
  if (unknown) {
    const known = 'kind, name, restart, tags, where and shutdownMs';
    throw new TypeError(`a child has ${known}, but not ${JSON.stringify(unknown)}`);
  }
  return [
    prefix + text(name, "a child's name"), text(kind, "a child's kind"), text(restart, 'restart'),
    tagList(tags).join(' '), text(where, 'where'),
    shutdownMs === 0 ? '' : `shutdown_ns=${nanoseconds(shutdownMs, 'shutdownMs')}`,
  ];
}

/** @type {(child: aspen.Supervisor, prefix: string) => string[][]} */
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
  return [[path, '', '', '', '', settings.join(' ')], ...childRows(children, `${path}/`)];
}

/**
 * The name, kind, restart policy, tags, predicate and settings of the children on all levels.
 * @type {(children: readonly (aspen.Child | aspen.Supervisor)[], prefix: string) => string[][]}
 */
function childRows(children, prefix) {
  if (!Array.isArray(children)) throw new TypeError('children must be an array of { kind, name }');
  return Array.from(children).flatMap((/** @type {aspen.Child | aspen.Supervisor} */ child) => {
    if (typeof child !== 'object' || child === null) throw new TypeError('a child must be { kind, name }');
    return 'children' in child ? supervisorRows(child, prefix) : [daemonRow(child, prefix)];
  });
}

/** @type {(children: readonly (aspen.Child | aspen.Supervisor)[]) => string[][]} */
function childLists(children) {
  const rows = childRows(children, '');
  return Array.from({ length: 6 }, (_, column) => rows.map((row) => row[column]));
}

/** @implements {aspen.DaemonGroup} */
class DaemonGroup {
  #owner;
  #life;
  #closed = false;
  #stopped = false;

  /**
   * @param {Owner} owner
   * @param {api.DaemonGroup} group a life of 0 follows the name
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
    return this.#deliver('daemon_call', api.daemonGroupCall, data, options);
  }

  /** @type {aspen.DaemonGroup['send']} */
  async send(data, options) {
    await this.#deliver('daemon_send', api.daemonGroupSend, data, options);
  }

  /**
   * @template T
   * @param {aspen.OutgoingKind} kind
   * @param {(...args: Parameters<typeof api.daemonGroupCall>) => Promise<T>} submit
   * @param {aspen.Bytes} data
   * @param {aspen.DaemonEventOptions & { key?: aspen.Bytes | undefined }} [options]
   */
  #deliver(kind, submit, data, options) {
    return sending(this.#owner, { kind, name: this.name }, options, (final, optional) => {
      const { key = '', headers, ...call } = knownOptions(final, 'key', 'headers');
      const event = /** @type {const} */ ([bytes(data, 'an event'), bytes(key, 'key')]);
      return invoke(submit, this.#node, call, this.name, ...event, headerList(headers), optional, this.#life);
    });
  }

  /** @type {aspen.DaemonGroup['info']} */
  async info(options) {
    return toGroupInfo(await invoke(api.daemonGroupGet, this.#node, options, this.name, this.#life));
  }

  /** @type {aspen.DaemonGroup['members']} */
  async members(options) {
    const members = await invoke(api.daemonGroupMembers, this.#node, options, this.name, this.#life);
    return members.map((member) => ({ ...member, host: member.host || null, exits: Number(member.exits) }));
  }

  /** @type {aspen.DaemonGroup['resize']} */
  async resize(size, options) {
    await invoke(api.daemonGroupResize, this.#node, options, this.name, positive(size, 'size'), this.#life);
  }

  /** @type {aspen.DaemonGroup['add']} */
  async add(child, options) {
    const [names, kinds, restarts, tags, where, settings] = childLists([child]);
    await invoke(
      api.daemonSupervisorAdd, this.#node, options, this.name, names, kinds, restarts, tags, where, settings,
      this.#life);
  }

  /** @type {aspen.DaemonGroup['remove']} */
  async remove(child, options) {
    await invoke(api.daemonSupervisorRemove, this.#node, options, this.name, text(child, "a child's name"), this.#life);
  }

  /** @type {aspen.DaemonGroup['resume']} */
  async resume(options) {
    await invoke(api.daemonGroupResume, this.#node, options, this.name, this.#life);
  }

  /** @type {aspen.DaemonGroup['stop']} */
  async stop(options) {
    await invoke(api.daemonGroupStop, this.#node, options, this.name, this.#life);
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

  /** @type {aspen.Supervised['link']} */
  async link(other, options) {
    const { trap = false, ...call } = knownOptions(options, 'trap');
    await invoke(api.daemonLink, this.#node(), call, this.name, nameOf(other), trap, lifeOf(this), lifeOf(other));
  }

  /** @type {aspen.Supervised['unlink']} */
  async unlink(other, options) {
    await invoke(api.daemonUnlink, this.#node(), options, this.name, nameOf(other), lifeOf(this), lifeOf(other));
  }

  /** @type {aspen.Supervised['monitor']} */
  async monitor(other, options) {
    await invoke(api.daemonMonitor, this.#node(), options, this.name, nameOf(other), lifeOf(this), lifeOf(other));
  }

  /** @type {aspen.Supervised['demonitor']} */
  async demonitor(other, options) {
    await invoke(api.daemonDemonitor, this.#node(), options, this.name, nameOf(other), lifeOf(this), lifeOf(other));
  }

  /** @type {aspen.Supervised['exits']} */
  async exits(options) {
    const exits = await invoke(api.daemonExitsOpen, this.#node(), options, this.name, lifeOf(this));
    return new Reader(
      this.#owner,
      async (read) => (await invoke(api.daemonExitsNext, exits, read)).map((e) => ({ ...e, count: Number(e.count) })),
      () => api.daemonExitsClose(exits),
      options?.signal);
  }

  /** @type {aspen.Supervised['kill']} */
  async kill(message, options) {
    await invoke(api.daemonKill, this.#node(), options, this.name, text(message ?? '', 'message'), lifeOf(this));
  }

  /** @type {aspen.Supervised['resume']} */
  async resume(options) {
    await invoke(api.daemonResume, this.#node(), options, this.name, lifeOf(this));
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
    const { strategy = '', restartsMax, periodMs, backoffMs, backoffMaxMs, spread = '', volatile = false, ...call } =
      knownOptions(options, 'strategy', 'restartsMax', 'periodMs', 'backoffMs', 'backoffMaxMs', 'spread', 'volatile');
    const [names, kinds, restarts, tags, where, settings] = childLists(children);
    const group = await invoke(
      api.daemonSupervise, this.#owner.handle, call, text(name, 'name'), names, kinds,
      text(strategy, 'strategy'), restartsMax === undefined ? 0 : positive(restartsMax, 'restartsMax'),
      nanoseconds(periodMs, 'periodMs'), nanoseconds(backoffMs, 'backoffMs'), nanoseconds(backoffMaxMs, 'backoffMaxMs'),
      restarts, tags, text(spread, 'spread'), volatile, where, settings);
    return new DaemonGroup(this.#owner, group);
  }

  /**
   * @param {typeof api.daemonForkGroup} create
   * @param {string} source a kind, or the parent
   * @param {string} name
   * @param {number} size
   * @param {aspen.DaemonGroupOptions | undefined} options
   * @param {bigint} parentLife only forks use it
   */
  async #create(create, source, name, size, options, parentLife = 0n) {
    const { tags, where = '', spread = '', volatile = false, ...call } =
      knownOptions(options, 'tags', 'where', 'spread', 'volatile');
    const group = await invoke(
      create, this.#owner.handle, call, source, text(name, 'name'), positive(size, 'size'), tagList(tags),
      text(spread, 'spread'), volatile, text(where, 'where'), parentLife);
    return new DaemonGroup(this.#owner, group);
  }

  /** @type {aspen.Supervising['replicaGroup']} */
  async replicaGroup(kind, name, size, options) {
    return this.#create(api.daemonReplicaGroup, text(kind, 'kind'), name, size, options);
  }

  /** @type {aspen.Supervising['forkGroup']} */
  async forkGroup(parent, name, size, options) {
    return this.#create(api.daemonForkGroup, nameOf(parent), name, size, options, lifeOf(parent));
  }

  /** @type {aspen.Supervising['standbyGroup']} */
  async standbyGroup(kind, name, size, options) {
    return this.#create(api.daemonStandbyGroup, text(kind, 'kind'), name, size, options);
  }

  /** @type {aspen.Supervising['group']} */
  async group(name, options) {
    const group = await invoke(api.daemonGroupGet, this.#owner.handle, options, text(name, 'name'), 0n);
    return new DaemonGroup(this.#owner, { ...group, life: 0n });
  }

  /** @type {aspen.Supervising['groups']} */
  async groups(options) {
    /** @type {aspen.DaemonGroupInfo[]} */
    const all = [];
    for (;;) {
      const page = await invoke(api.daemonGroupList, this.#owner.handle, options, all.at(-1)?.name ?? '');
      if (page.length === 0) return all;
      all.push(...page.map(toGroupInfo));
    }
  }

  /** @type {aspen.Supervising['hosts']} */
  async hosts(options) {
    return (await invoke(api.hostList, this.#owner.handle, options)).map(toHost);
  }

  /** @type {aspen.Supervising['cordon']} */
  async cordon(nodeId, options) {
    refuseInDaemon();
    await invoke(api.hostCordon, this.#owner.handle, options, text(nodeId, 'nodeId'));
  }

  /** @type {aspen.Supervising['uncordon']} */
  async uncordon(nodeId, options) {
    refuseInDaemon();
    await invoke(api.hostUncordon, this.#owner.handle, options, text(nodeId, 'nodeId'));
  }

  /** @type {aspen.Supervising['drain']} */
  async drain(nodeId, options) {
    refuseInDaemon();
    const { progress = () => {}, ...call } = knownOptions(options, 'progress');
    if (typeof progress !== 'function') throw new TypeError('progress must be a function');
    let host = await invoke(api.hostDrain, this.#owner.handle, call, text(nodeId, 'nodeId'));
    for (;;) {
      await progress(toHost(host));
      if (host.state === 'drained') return;
      host = await invoke(api.hostDrainWait, this.#owner.handle, call, host.id, host.daemons);
    }
  }
}

/**
 * Moves a closing node's daemons. Never rejected: those that do not move restart on other hosts.
 * @type {(owner: Owner) => Promise<unknown>}
 */
const handOver = (owner) => invoke(api.daemonHandOver, owner.handle, {}).catch(() => {});

module.exports = { Supervised, Supervising, handOver, lifeOf };
