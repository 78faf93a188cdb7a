// Tells whether two calls come from the same task. JavaScript has no identity of a task, and an async context also
// reaches the timers that a task starts. So this compares the functions on the call stacks.
'use strict';

const { dirname } = require('node:path');

const FRAMES_MAX = 32;
const PACKAGE = `${dirname(__dirname)}/`;

/** @typedef {NodeJS.CallSite & { getEnclosingLineNumber?(): number, getEnclosingColumnNumber?(): number }} Frame */

/** @type {() => Frame[]} it takes microseconds */
function currentFrames() {
  const holder = { stack: /** @type {unknown} */ (undefined) };
  const { stackTraceLimit, prepareStackTrace } = Error;
  Reflect.set(Error, 'stackTraceLimit', FRAMES_MAX);  // Error may be frozen
  Reflect.set(Error, 'prepareStackTrace', (/** @type {Error} */ _, /** @type {Frame[]} */ frames) => frames);
  Error.captureStackTrace(holder);
  const frames = holder.stack;
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
  Reflect.set(Error, 'prepareStackTrace', prepareStackTrace);
  return Array.isArray(frames) ? frames : [];
}

/** @type {(file: string | null | undefined) => boolean} */
const isOfProgram = (file) => typeof file === 'string' && !file.startsWith('node:') && !file.startsWith(PACKAGE);

/** @type {(frames: Frame[]) => string[]} */
const namesOf = (frames) => frames.filter((frame) => isOfProgram(frame.getFileName())).map((frame) => [
  frame.getFileName(), frame.getFunctionName(), frame.getEnclosingLineNumber?.(), frame.getEnclosingColumnNumber?.(),
].join(':'));

/** The program's functions that are running now. */
const runningFunctions = () => namesOf(currentFrames().filter((frame) => !frame.isAsync()));

/** The same, and the functions that await them. */
const taskFunctions = () => namesOf(currentFrames());

module.exports = { runningFunctions, taskFunctions };
