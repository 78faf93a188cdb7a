// Finds the code that called a function.
'use strict';

const FRAME = /^ +at (?:async )?(?:.*? \()?(?:file:\/\/)?(.+:\d+):\d+\)?$/m;

/** @type {(callee: Function, frames: number) => string | undefined} */
function firstPlace(callee, frames) {
  const holder = { stack: '' };
  const limit = Error.stackTraceLimit;
  Reflect.set(Error, 'stackTraceLimit', frames);  // Error may be frozen
  Error.captureStackTrace(holder, callee);
  Reflect.set(Error, 'stackTraceLimit', limit);
  return FRAME.exec(holder.stack)?.[1];
}

/**
 * The FILE:LINE that called `callee`, which is running, or '' if that is unknown. Each frame costs microseconds, and a
 * second one is needed only after a built-in function, which has no line.
 * @type {(callee: Function) => string}
 */
const callerOf = (callee) => firstPlace(callee, 1) ?? firstPlace(callee, 2) ?? '';

module.exports = { callerOf };
