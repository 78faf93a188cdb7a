// What changes in some keys, as it happens. See watch.d.ts.
'use strict';

const native = require('./native.js');
const { bytes, checkOptions, count, nanoseconds, readTimeoutMs, run, runOn, uint64 } = require('./call.js');
const { AspenError } = require('./error.js');
const { keyRange } = require('./keys.js');
const { entryAt } = require('./result.js');
const { rulesOf } = require('./base/handle_rules.js');
const { checkKnown } = require('./base/options.js');

const EVENT_SIZE = 9;
const PUT = 1;

function eventsOf(flat) {
  return Array.from({ length: flat.length / EVENT_SIZE }, (_, i) => eventAt(flat, i));
}

function eventAt(flat, index) {
  const at = EVENT_SIZE * index;
  const put = flat[at] === PUT;
  const entry = entryAt(flat.slice(at + 2, at + 8), 0);
  const previous = flat[at + 8];
  return {
    kind: put ? 'put' : 'delete',
    revision: flat[at + 1],
    key: entry.key,
    entry: put ? entry : null,
    previous: previous === null ? null : entryAt(previous, 0),
  };
}

class Watch {
  #node;          // or the garbage collector would close it
  #watch;
  #signal;
  #told;          // everything up to this revision was told
  #pending = [];  // what was told, from #given on not given yet
  #given = 0;
  #iterated = false;
  #closed = false;

  constructor([watch, revision], signal, node) {
    this.#node = node;
    this.#watch = watch;
    this.#told = revision;
    this.#signal = signal;
  }

  get revision() {
    return this.#given < this.#pending.length ? this.#pending[this.#given].revision - 1n : this.#told;
  }

  async read(options) {
    const { uniformEndings } = rulesOf(this.#node);
    checkKnown(rulesOf(this.#node), 'watch.read', options, uniformEndings ? 'call' : 'signal');
    const { signal = this.#signal, timeoutMs } = checkOptions(options);
    const timeoutNs = uniformEndings ? nanoseconds(readTimeoutMs(this.#node, timeoutMs), 'timeoutMs') : 0;
    if (this.#given < this.#pending.length) {
      const events = this.#pending.slice(this.#given);
      this.#pending = [];
      return { revision: this.#told, events };
    }
    const [revision, flat] = await run((tag) => native.watchNext(this.#watch, tag, timeoutNs), signal);
    this.#told = revision;
    return { revision, events: eventsOf(flat) };
  }

  async *[Symbol.asyncIterator]() {
    if (this.#iterated) throw AspenError.local('INVALID_ARGUMENT', 'another loop reads the watch');
    this.#iterated = true;
    let endedWithNode = false;
    try {
      for (;;) {
        while (this.#given < this.#pending.length) yield this.#pending[this.#given++];
        this.#pending = (await this.read()).events;
        this.#given = 0;
      }
    } catch (error) {
      endedWithNode = error.code === 'SHUTDOWN' && rulesOf(this.#node).uniformEndings;
      if (endedWithNode) return;
      if (!this.#closed || (error.code !== 'CANCELLED' && error.code !== 'INVALID_ARGUMENT')) throw error;
    } finally {
      if (!endedWithNode) this.close();
    }
  }

  close() {
    this.#closed = true;
    native.watchClose(this.#watch);
  }
}
// Older Node.js has no such symbol; then there is no `using` either.
if (Symbol.dispose) {
  Object.defineProperty(Watch.prototype, Symbol.dispose, {
    value() {
      this.close();
    },
    configurable: true,
    writable: true,
  });
}

async function openWatch(handle, options) {
  const given = checkOptions(options);
  if (given.key !== undefined && (given.prefix ?? given.start ?? given.end) !== undefined) {
    throw new TypeError('a watch has a key, or a prefix, or start and end');
  }
  const request = {
    ...keyRange(given),
    key: given.key === undefined ? undefined : bytes(given.key, 'key'),
    revision: uint64(given.revision, 'revision'),
    previous: given.previous === true,
    noPuts: given.puts === false,
    noDeletes: given.deletes === false,
    progressNs: nanoseconds(given.progressMs, 'progressMs'),
    bufferBytes: count(given.bufferBytes, 'bufferBytes'),
  };
  const { timeoutMs, signal } = given;
  const opened = await runOn(handle, { timeoutMs, signal }, (...call) => native.watch(...call, request));
  return new Watch(opened, signal, handle);
}

module.exports = { Watch, eventsOf, openWatch };
