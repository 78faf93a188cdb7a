// What `flow.on` starts: one branch for each name, which receives and handles its signals in order.
'use strict';

const { AspenError } = require('../error.js');
const { handlers } = require('../jobs/job_attempt.js');

/** @import { Handling } from '../jobs/job_attempt.js' */
/** @import { Command } from './workflow_command.js' */
/** @import { Outcome, Routine } from './workflow_routine.js' */

/** Those of one function or compensation. */
class SignalHandlers {
  /** @type {Map<string, Promise<void>>} by the signal's name */
  #branches = new Map();
  /** @type {Set<Command>} those whose signals are being handled */
  #running = new Set();
  /** @type {(() => void) | undefined} begins the new run, once no handler runs */
  #continuation;
  #routine;
  #reply;

  /**
   * @param {Routine} routine
   * @param {(command: Command, outcome: Outcome) => void} reply tells the engine how a handler has ended
   */
  constructor(routine, reply) {
    this.#routine = routine;
    this.#reply = reply;
  }

  /** @type {(name: string, handler: (value: any) => unknown, handling: Handling, receive: () => Command) => void} */
  add(name, handler, handling, receive) {
    if (this.#branches.has(name)) {
      throw AspenError.local('INVALID_ARGUMENT', `the signal ${name} has a handler already; call flow.on once for each name`);
    }
    this.#branches.set(name, handlers.run(handling, () => this.#serve(handler, handling, receive)));
  }

  /** @type {(closed: Promise<void>) => Promise<void>} a handler cannot wait for itself */
  drainAfter(closed) {
    return this.#calling() ? closed : closed.then(() => this.#drain());
  }

  /** @type {(close: () => Promise<void>) => Promise<void>} after the function has returned */
  async finish(close) {
    if (!this.#routine.isClosed && !this.#continuation) await close();
    await this.#drain();
  }

  /**
   * Calls `continuation` once no handler runs. A handler that calls this has ended.
   * @param {() => void} continuation
   */
  continueWith(continuation) {
    const isFirst = !this.#continuation;
    this.#continuation ??= continuation;
    const calling = this.#calling();
    if (calling) this.#end(calling, { failed: false, value: null });
    else if (isFirst && this.#running.size === 0) continuation();
  }

  /** The command of the running handler that this code belongs to. */
  #calling() {
    const command = handlers.getStore()?.handled;
    return command && this.#running.has(command) ? command : undefined;
  }

  /** The loop also reaches a branch that a handler adds. */
  async #drain() {
    for (const branch of this.#branches.values()) await branch;
  }

  /** @type {(handler: (value: any) => unknown, handling: Handling, receive: () => Command) => Promise<void>} */
  async #serve(handler, handling, receive) {
    while (!this.#continuation) {
      const handled = receive();
      try {
        const signal = await handled.handle;
        this.#running.add(handled);
        const value = await handlers.run({ ...handling, handled }, () => handler(signal));
        this.#end(handled, { failed: false, value });
      } catch (/** @type {any} */ error) {
        if (this.#routine.state !== 'running') throw error;
        if (!this.#running.has(handled) && error?.code === 'DEADLINE_EXCEEDED') return;  // the signals are closed
        if (handled.number === 0n) throw error;
        this.#running.add(handled);
        this.#end(handled, { failed: true, value: error });
      }
    }
  }

  /** @type {(command: Command, outcome: Outcome) => void} */
  #end(command, outcome) {
    if (!this.#running.delete(command) || this.#routine.state !== 'running') return;
    this.#reply(command, outcome);
    if (this.#running.size === 0) this.#continuation?.();
  }
}

module.exports = { SignalHandlers };
