'use strict';

const table = require('./errors.js');
const native = require('./native.js');
const { shareClasses } = require('./base/shared.js');

const STACK_HEADING = '\n\nRemote stack:\n';
const NO_METADATA = Object.freeze({});

const names = new Map(table.map((row) => [row.number, row.name]));
const REMOTE_ERROR = table.find(({ name }) => name === 'REMOTE_ERROR').number;

// What every failed operation rejects with. See index.d.ts.
class AspenError extends Error {
  constructor({ number, message, applied, retryable, revision, text, ...reply }, options) {
    super(message, options);
    this.code = names.get(number) ?? 'UNKNOWN';
    this.number = number;
    this.reason = native.errorReason(number, this.message) || null;
    this.applied = applied;
    this.retryable = retryable;
    // Not for users: what an operation answers although it failed.
    if (text) Object.defineProperty(this, 'report', { value: text });
    // Not enumerable, so that a logged error does not show what a handler has sent.
    for (const name of ['remoteMessage', 'headers', 'trailers']) {
      if (reply[name]) Object.defineProperty(this, name, { value: reply[name], configurable: true, writable: true });
    }
    if (this.code === 'COMPACTED' && revision) this.firstRevision = revision;
    if (this.code === 'REMOTE_ERROR') this.status = Number(revision ?? 0);
  }

  // An error of this package itself: nothing was sent, so nothing was applied.
  static local(code, message, options) {
    const { number, retryable } = table.find(({ name }) => name === code);
    return new AspenError({ number, message, applied: 'no', retryable }, options);
  }
}
Object.defineProperty(AspenError.prototype, 'name', {
  value: 'AspenError',
  configurable: true,
  writable: true,
});
Object.defineProperty(AspenError.prototype, 'remoteMessage', { value: '', configurable: true, writable: true });
Object.defineProperty(AspenError.prototype, 'headers', { value: NO_METADATA, configurable: true, writable: true });
Object.defineProperty(AspenError.prototype, 'trailers', { value: NO_METADATA, configurable: true, writable: true });

// Others changed what a transaction or branch goes by. Not of the table: the engine gives it as a result.
class ConflictError extends AspenError {
  constructor(message, { retryable = false, conflicts = [] }) {
    super({ number: 0, message, applied: 'no', retryable });
    this.code = 'CONFLICT';
    this.conflicts = conflicts;
  }
}
Object.defineProperty(ConflictError.prototype, 'name', {
  value: 'ConflictError',
  configurable: true,
  writable: true,
});

// Adds what a handler's failure says about its cause.
function explain(error) {
  const hidden = (value) => ({ value, configurable: true, writable: true });
  const reason = native.errorReason(REMOTE_ERROR, error.message);
  Object.defineProperties(error, { type: hidden(native.errorType(error.message)), timedOut: hidden(reason === 'timed_out') });
}

// A handler or a daemon failed.
class RemoteError extends AspenError {
  constructor(failure, options) {
    const [message, ...rest] = failure.message.split(STACK_HEADING);
    super({ ...failure, message }, options);
    const remoteStack = rest.join(STACK_HEADING);
    Object.defineProperty(this, 'remoteStack', { value: remoteStack });
    explain(this);
    if (remoteStack) this.stack += `\nRemote stack:\n${remoteStack}`;
  }
}
Object.defineProperty(RemoteError.prototype, 'name', { value: 'RemoteError', configurable: true, writable: true });

const errorClass = (number) => (names.get(number) === 'REMOTE_ERROR' ? RemoteError : AspenError);

shareClasses({ AspenError, ConflictError, RemoteError });

module.exports = { AspenError, ConflictError, RemoteError, errorClass, errors: table, explain };
