// The stack traces of the program's handlers.
'use strict';

const { describe } = require('./inbound.js');
const { isAggregateError, isError } = require('./realm.js');

const CAUSES_MAX = 8;
const REPORTS_PER_SECOND_MAX = 10;
const CONTROL = /[^\P{Cc}\n\t]/gu;

/**
 * The stack of any thrown value, and then those of its causes. Other properties are left out, since HTTP clients keep
 * credentials there.
 * @type {(thrown: unknown) => string}
 */
function stackOf(thrown) {
  const stacks = [];
  try {
    for (let next = thrown; stacks.length <= CAUSES_MAX;) {
      const error = isError(next) ? next : undefined;
      stacks.push(typeof error?.stack === 'string' ? error.stack : describe(next));
      next = error?.cause ?? (isAggregateError(error) ? error.errors[0] : undefined);
      if (next === undefined) break;
    }
  } catch {
    stacks.push('Error: the thrown value cannot be printed');
  }
  return stacks.join('\nCaused by: ');
}

/** Writes failures to standard error, at a limited rate. */
class FailureLog {
  #secondEnds = 0;
  #reported = 0;
  #skipped = 0;

  /**
   * Logs "`what` failed" with the stack.
   * @type {(what: string, thrown: unknown) => void}
   */
  report(what, thrown) {
    const now = performance.now();
    if (now >= this.#secondEnds) [this.#secondEnds, this.#reported] = [now + 1000, 0];
    if (this.#reported === REPORTS_PER_SECOND_MAX) {
      this.#skipped++;
      return;
    }
    const note = this.#skipped > 0 ? ` (${this.#skipped} earlier failures were not logged)` : '';
    this.#reported++;
    this.#skipped = 0;
    const text = `aspen: ${what} failed${note}: ${stackOf(thrown)}`;
    console.error('%s', text.replace(CONTROL, (control) => `\\x${control.charCodeAt(0).toString(16).padStart(2, '0')}`));
  }
}

module.exports = { FailureLog, stackOf };
