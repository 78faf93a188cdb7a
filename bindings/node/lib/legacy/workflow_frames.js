// Reads the call stack, which shows what the promise hook does not: who makes a promise, and which calls still run.
'use strict';

/** @typedef {NodeJS.CallSite[]} Frames outermost first */

const CHAINING = new Set(['then', 'catch', 'finally']);
const COMBINING = new Set(['all', 'allSettled', 'any', 'race']);

/** @type {(error: Error, frames: Frames) => Frames} */
const unformatted = (_, frames) => frames;

/** @type {(callee: Function) => Frames} none if Error is frozen; takes over 10 microseconds */
function framesAbove(callee) {
  const { prepareStackTrace, stackTraceLimit } = Error;
  /** @type {{ stack?: Frames }} */
  const holder = {};
  Reflect.set(Error, 'prepareStackTrace', unformatted);
  Reflect.set(Error, 'stackTraceLimit', Infinity);
  try {
    Error.captureStackTrace(holder, callee);
    if (!Array.isArray(holder.stack)) return [];
    return holder.stack.filter((frame) => !frame.isAsync() && !/^(node|ext):/.test(frame.getFileName() ?? '')).reverse();
  } finally {
    Reflect.set(Error, 'prepareStackTrace', prepareStackTrace);
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
  }
}

/** @type {(frame: NodeJS.CallSite) => number | string} Deno has no positions */
const placeOf = (frame) => frame.getPosition?.() ?? `${frame.getLineNumber()}:${frame.getColumnNumber()}`;

/** @type {(frames: Frames, call: Frames) => boolean} only the called function may have moved on */
const isInside = (frames, call) => call.length <= frames.length && call.every((frame, depth) => (depth < call.length - 1
  ? placeOf(frame) === placeOf(frames[depth])
  : frame.getFunctionName() === frames[depth].getFunctionName()));

/** @type {(frames: Frames) => boolean} whether the program calls `then`, and not an `await` or a built-in function */
function isChainedByHand(frames) {
  let depth = frames.length - 1;
  while (CHAINING.has(frames[depth]?.getFunctionName() ?? '')) depth--;
  return depth < frames.length - 1 && Boolean(frames[depth]?.getFileName());
}

/** @type {(maker: NodeJS.CallSite) => boolean} whether the program gets the new promise's `resolve` */
const givesResolve = (maker) => maker.isConstructor() || (maker.getFunctionName() === 'withResolvers' && !maker.getFileName());

/** @type {(maker: NodeJS.CallSite | undefined) => boolean} */
const isCombining = (maker) => maker !== undefined && !maker.getFileName() && COMBINING.has(maker.getFunctionName() ?? '');

module.exports = { framesAbove, givesResolve, isChainedByHand, isCombining, isInside };
