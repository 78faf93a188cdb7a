// The events that a daemon's methods receive. See types/daemon.d.ts.
'use strict';

const { OwnStorage } = require('../base/storages.js');

const api = require('../generated/api_gen.js');
const { bytes, delayNanoseconds, nanoseconds, text } = require('../call.js');
const { AspenError } = require('../error.js');
const { knownOptions } = require('../base/operation.js');

/** @import * as aspen from '../index.js' */

/** @type {aspen.DaemonEventKind[]} */
const EVENT_KINDS = ['message', 'timer', 'exit', 'down', 'drain', 'shutdown', 'backpressure_on', 'backpressure_off'];

/**
 * `replayer` is the daemon's name while it replays an event, or else empty.
 * @type {import('node:async_hooks').AsyncLocalStorage<{ replayer: string, busy: boolean }>}
 */
const inDaemon = new OwnStorage();

const replayer = () => inDaemon.getStore()?.replayer ?? '';

/** An exit from here is a crash. A hand-over would hide it from the engine, which counts crashes to find a fatal event. */
const inDaemonMethod = () => inDaemon.getStore()?.busy === true;

/** Guards operator commands, which every replay would issue again. */
function refuseInDaemon() {
  if (!inDaemon.getStore()) return;
  const message = "a daemon cannot issue operator commands; publish a request to an operator's program";
  throw AspenError.local('PERMISSION_DENIED', message);
}

/** @implements {aspen.DaemonEvent} */
class DaemonEvent {
  #id;
  #open;

  /**
   * @param {api.DaemonWork} work
   * @param {{ host: api.DaemonHostHandle | null }} open has a host while the event may have effects
   */
  constructor(work, open) {
    this.daemon = work.name;
    this.data = work.data;
    this.channel = work.channel || null;
    this.position = work.position;
    this.missed = Number(work.missed);
    this.kind = EVENT_KINDS[work.event] ?? 'message';
    this.source = work.source || null;
    this.cause = work.cause;
    this.timeMs = work.timeNs / 1e6;
    this.replaying = work.replaying;
    this.headers = work.headers;
    this.#id = work.id;
    this.#open = open;
  }

  /** @type {aspen.DaemonEvent['publish']} */
  publish(channel, data) {
    this.#emit(api.EFFECT_PUBLISH, text(channel, 'channel'), data);
  }

  /** @type {aspen.DaemonEvent['send']} */
  send(daemon, data) {
    this.#emit(api.EFFECT_SEND, text(daemon, 'daemon'), data);
  }

  /** @type {aspen.DaemonEvent['setTimer']} */
  setTimer(name, delayMs, options) {
    const { data, everyMs } = knownOptions(/** @type {typeof options & aspen.CallOptions} */ (options), 'data', 'everyMs');
    const delayNs = delayNanoseconds(delayMs, 'delayMs');
    this.#emit(api.EFFECT_SET_TIMER, text(name, 'name'), data, delayNs, nanoseconds(everyMs, 'everyMs'));
  }

  /** @type {aspen.DaemonEvent['cancelTimer']} */
  cancelTimer(name) {
    this.#emit(api.EFFECT_CANCEL_TIMER, text(name, 'name'));
  }

  /** @type {aspen.DaemonEvent['exit']} */
  exit(reason = '') {
    this.#emit(api.EFFECT_EXIT, text(reason, 'reason'));
  }

  /** @type {(effect: number, name: string, data?: aspen.Bytes, delayNs?: number, periodNs?: number) => void} */
  #emit(effect, name, data = '', delayNs = 0, periodNs = 0) {
    const { host } = this.#open;
    if (host === null) {
      throw AspenError.local('INVALID_ARGUMENT', 'an event can have effects only while process() or onExit() handles it');
    }
    api.daemonHostEmit(host, this.#id, effect, name, bytes(data, 'data'), delayNs, periodNs);
  }
}

module.exports = { DaemonEvent, EVENT_KINDS, inDaemon, inDaemonMethod, refuseInDaemon, replayer };
