// Finds the code that called a function.
'use strict';

const FRAME = /^ +at (?:async )?(?:.*? \()?(?:file:\/\/)?(.+:\d+):\d+\)?$/m;

/**
 * The FILE:LINE that called `callee`, which is running, or '' if that is unknown.
 * @type {(callee: Function) => string}
 */
function callerOf(callee) {
  const holder = { stack: '' };
  const limit = Error.stackTraceLimit;
  // The second frame is for a call by a built-in function, which has no line. Error may be frozen.
  Reflect.set(Error, 'stackTraceLimit', 2);
  Error.captureStackTrace(holder, callee);
  Reflect.set(Error, 'stackTraceLimit', limit);
  return FRAME.exec(holder.stack)?.[1] ?? '';
}

module.exports = { callerOf };
