// The loop in which a state machine of the program's does what the engine asks of it. See group.d.ts.
'use strict';

const { format } = require('node:util');

const native = require('./native.js');
const { bytes, run } = require('./call.js');
const { detached } = require('./base/origin.js');
const { isolator } = require('./base/context.js');
const { requireRun } = require('./base/generators.js');

const JOB_SIZE = 4;
const LOAD = 1;
const APPLY = 2;
const QUERY = 3;
const SAVE = 4;

const NOTHING = Buffer.alloc(0);

// What is no reply is none: the command was carried out, and who proposed it hears that it may have been.
function replyOf(value) {
  try {
    return bytes(value, 'the reply');
  } catch {
    return null;
  }
}

async function carryOut(machine, [kind, index, timeUnixNs, data]) {
  switch (kind) {
    case LOAD:
      requireRun(await machine.load(data), 'load()');
      return NOTHING;
    case APPLY: return replyOf(requireRun(await machine.apply({ index, timeUnixNs, data }), 'apply()') ?? NOTHING);
    case QUERY: return bytes(await machine.query(data), 'the answer');
    case SAVE: return bytes(await machine.save(), 'the state');
    default: throw new Error(`the engine gave a job of the unknown kind ${kind}`);
  }
}

class Loop {
  #machine;
  #over = new AbortController();

  constructor(machine) {
    this.#machine = machine;
    this.handle = native.newMachine();
    this.ended = detached(() => this.#run());
  }

  // Whether the machine is asked for nothing any more.
  get over() {
    return this.#over.signal.aborted;
  }

  // Of a group that is closed, or was not opened. What the machine is doing it ends; nothing follows it.
  end() {
    this.#over.abort();
    return this.ended;
  }

  async #run() {
    const isolate = isolator();
    while (!this.over) {
      try {
        const jobs = await run((tag) => native.machineNext(this.handle, tag), this.#over.signal);
        for (let at = 0; at < jobs.length && !this.over; at += JOB_SIZE) {
          await isolate(() => this.#answer(at / JOB_SIZE, jobs.slice(at, at + JOB_SIZE)));
        }
      } catch {
        this.#over.abort();  // the group is closed
      }
    }
    native.machineEnd(this.handle);
  }

  async #answer(index, job) {
    try {
      const answer = await carryOut(this.#machine, job);
      if (answer !== null) native.machineAnswer(this.handle, index, answer);
    } catch (error) {
      native.machineRefuse(this.handle, index, format('%s', error?.message ?? error));
    }
  }
}

module.exports = { Loop };
