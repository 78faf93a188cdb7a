// Groups, which replicate a state machine of the program's own. See group.d.ts.
'use strict';

const api = require('./generated/api_gen.js');
const native = require('./native.js');
const { bytes, checkOptions, runOn, uint64 } = require('./call.js');
const { AspenError } = require('./error.js');
const { Loop } = require('./machine.js');
const { invoke, knownOptions } = require('./base/operation.js');
const { rulesOf } = require('./base/handle_rules.js');
const { checkKnown } = require('./base/options.js');
const { refuseGenerator } = require('./base/generators.js');

const METHODS = ['apply', 'query', 'save', 'load'];
const TIMER_MS_MAX = 2 ** 31 - 1;  // a longer one would end at once

const used = new WeakSet();  // machines, whose state would be there twice in another group

class Group {
  #handle;
  #loop;

  constructor(handle, id, loop) {
    this.#handle = handle;
    this.#loop = loop;
    Object.defineProperty(this, 'id', { value: id, enumerable: true });
  }

  async propose(command, options) {
    checkKnown(rulesOf(this.#handle), 'group.propose', options);
    return this.#run(options, native.groupPropose, bytes(command, 'command'));
  }

  async query(question, options) {
    checkKnown(rulesOf(this.#handle), 'group.query', options, 'groupQuery');
    const { local, timeoutMs, signal } = checkOptions(options);
    if (local === true) {
      return invoke(api.groupQueryLocal, this.#handle, { timeoutMs, signal }, this.id, bytes(question, 'question'));
    }
    return this.#run(options, native.groupQuery, bytes(question, 'question'));
  }

  async waitOnline(options) {
    return invoke(api.groupWait, this.#handle, options, this.id, api.GROUP_CONDITION_ONLINE, '');
  }

  async waitIsLeader(options) {
    return invoke(api.groupWait, this.#handle, options, this.id, api.GROUP_CONDITION_LEADER, '');
  }

  async waitLeaderChanged(options) {
    const { known = '', ...call } = knownOptions(options, 'known');
    return invoke(api.groupWait, this.#handle, call, this.id, api.GROUP_CONDITION_LEADER_CHANGED, known);
  }

  async close(options) {
    checkKnown(rulesOf(this.#handle), 'group.close', options);
    try {
      // Once it is over, the group may have been opened anew.
      if (!this.#loop.over) await this.#run(options, native.groupClose);
    } catch (error) {
      if (error.code !== 'NOT_FOUND' && error.code !== 'SHUTDOWN') throw error;  // else it is closing already
    }
    await this.#rest(options);
  }

  async leave(options) {
    checkKnown(rulesOf(this.#handle), 'group.leave', options);
    await this.#run(options, native.groupLeave);
    await this.#rest(options);
  }

  // Until the machine is at work no more.
  async #rest(options) {
    const { timeoutMs } = checkOptions(options);
    const ended = this.#loop.end();
    if (timeoutMs === undefined) return ended;
    let timer;
    const late = new Promise((_, reject) => {
      const message = 'the group is closed, and its state machine still at work';
      const fail = () => reject(AspenError.local('DEADLINE_EXCEEDED', message));
      timer = setTimeout(fail, Math.min(timeoutMs, TIMER_MS_MAX));
    });
    return Promise.race([ended, late]).finally(() => clearTimeout(timer));
  }

  #run(options, submit, ...rest) {
    const { timeoutMs, signal } = checkOptions(options);
    return runOn(this.#handle, { timeoutMs, signal }, (...call) => submit(...call, this.id, ...rest));
  }
}
// Older Node.js has no such symbol; then there is no `await using` either.
if (Symbol.asyncDispose) {
  Object.defineProperty(Group.prototype, Symbol.asyncDispose, {
    value() {
      return this.close();
    },
    configurable: true,
    writable: true,
  });
}

// `loops` are those of the node's machines, as long as they run.
async function openGroup(handle, loops, id, machine, options) {
  if (id === undefined) throw new TypeError('id must be a bigint');
  const { found, key, timeoutMs, signal } = checkOptions(options);
  const named = key !== undefined;
  if (named && (typeof id !== 'string' || id.includes('\0'))) throw new TypeError('a group with a key has a name');
  const number = named ? native.groupNumber(id) : uint64(id, 'id');
  const secret = named ? bytes(key, 'key') : undefined;
  if (!METHODS.every((name) => typeof machine?.[name] === 'function')) {
    throw new TypeError(`a state machine has the methods ${METHODS.join(', ')}`);
  }
  for (const name of METHODS) refuseGenerator(machine[name], `the state machine's ${name}()`);
  if (used.has(machine)) {
    throw AspenError.local('INVALID_ARGUMENT', 'the state machine was given to a group before; make another one');
  }
  used.add(machine);
  const loop = new Loop(machine);
  loops.add(loop);
  loop.ended.then(() => loops.delete(loop));
  try {
    await runOn(handle, { timeoutMs, signal }, (...call) => (named
      ? native.groupOpenNamed(...call, id, secret, loop.handle, found === true)
      : native.groupOpen(...call, number, loop.handle, found === true)));
  } catch (error) {
    await loop.end();
    throw error;
  }
  return new Group(handle, number, loop);
}

module.exports = { Group, openGroup };
