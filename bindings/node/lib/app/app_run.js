// One run of an App, from its start hooks to its stop hooks.
'use strict';

const { within } = require('./app_handlers.js');
const { AspenError } = require('../error.js');
const { FailureLog } = require('../base/failure.js');
const { isError } = require('../base/realm.js');

/** @import * as aspen from '../index.js' */
/** @import { Declared, Started } from './app_handlers.js' */

/**
 * @typedef {object} Plan
 * @property {() => Promise<aspen.Node>} open
 * @property {boolean} closesNode
 * @property {number} graceMs
 * @property {string} store
 * @property {Declared[]} handlers
 * @property {(() => unknown)[]} onStart
 * @property {(() => unknown)[]} onStop in the order in which they run
 */

const REASON_MS = 1000;  // a handler may end just before its node reports why

/** Something that happens once. */
class Latch {
  isOpen = false;
  #resolve = () => {};
  /** @type {Promise<undefined>} */
  opened = new Promise((resolve) => (this.#resolve = () => resolve(undefined)));

  open = () => {
    this.isOpen = true;
    this.#resolve();
  };
}

/** @type {(error: unknown) => boolean} */
const isShutdown = (error) => error instanceof AspenError && error.code === 'SHUTDOWN';

class AppRun {
  running = true;
  #plan;
  #stopping = new Latch();
  #hurried = new Latch();
  #failures = new FailureLog();
  /** @type {aspen.Node | undefined} */
  #node;
  /** @type {(Started & { title: string })[]} */
  #started = [];
  /** @type {Plan['onStop']} none until the start hooks have succeeded */
  #onStop = [];

  /** @param {Plan} plan */
  constructor(plan) {
    this.#plan = plan;
    const starting = this.#start();
    /** @type {Promise<unknown>} with the reason if the app did not start, or stopped by itself */
    this.ended = starting.then((node) => this.#watch(node), (error) => error).finally(() => this.#shutDown());
    this.started = starting.catch(async (error) => {
      await this.ended;
      throw error;
    });
  }

  /** @param {AbortSignal | undefined} signal ends the grace period */
  async stop(signal) {
    this.#stopping.open();
    if (signal?.aborted) this.#hurried.open();
    const hurry = () => this.#hurried.open();  // a listener of its own, because stops may share a signal
    signal?.addEventListener('abort', hurry);
    await this.ended;
    signal?.removeEventListener('abort', hurry);
  }

  async #start() {
    const node = this.#node = await this.#plan.open();
    for (const hook of this.#plan.onStart) {
      this.#checkWanted();
      await Promise.race([hook(), this.#stopping.opened]);
    }
    this.#checkWanted();
    this.#onStop = this.#plan.onStop;
    for (const { title, start } of this.#plan.handlers) {
      const started = await start(node, node.store(this.#plan.store)).catch((error) => {
        if (isError(error)) error.message += `; while starting ${title}`;
        throw error;
      });
      started.ended?.catch(() => {});  // #watch reports it
      this.#started.push({ ...started, title });
      this.#checkWanted();
    }
    return node;
  }

  #checkWanted() {
    if (this.#stopping.isOpen) throw AspenError.local('SHUTDOWN', 'the app was stopped while it started');
  }

  /**
   * Also ends when one handler stops by itself: serving the others would hide that from whoever restarts the process.
   * @param {aspen.Node} node
   */
  async #watch(node) {
    const watching = new AbortController();
    const lost = node.waitRevoked({ signal: watching.signal }).catch((error) => error);
    const endings = this.#started.flatMap(({ title, ended }) => (
      ended?.then(() => 'its node has stopped', (error) => error?.message).then((cause) => (
        AspenError.local('UNAVAILABLE', `${title} takes no more work: ${cause}`))) ?? []));
    let reason = await Promise.race([this.#stopping.opened, lost, ...endings]);
    if (reason !== undefined) reason = await within(REASON_MS, lost) ?? reason;
    watching.abort();
    if (reason === undefined || isShutdown(reason)) return undefined;
    this.#failures.report('the app', reason);
    return reason;
  }

  async #shutDown() {
    const drained = this.#drain(this.#plan.graceMs);
    await Promise.race([drained, this.#hurried.opened]);
    if (this.#hurried.isOpen) await this.#drain(0);
    for (const hook of this.#onStop) {
      try {
        await hook();
      } catch (error) {
        this.#failures.report('a stop hook of the app', error);
      }
    }
    if (this.#plan.closesNode) await this.#node?.close().catch((error) => this.#failures.report('closing the node', error));
    this.running = false;
  }

  /** @param {number} graceMs */
  #drain(graceMs) {
    return Promise.all(this.#started.map(({ title, drain }) => drain(graceMs).catch((error) => {
      if (!isShutdown(error)) this.#failures.report(`the orderly stop of ${title}`, error);
    })));
  }
}

module.exports = { AppRun, Latch };
