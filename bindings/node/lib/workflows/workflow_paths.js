// Finds the waits that have lost a race, however they are wrapped.
//
// A promise's value goes to its listeners. Without any, it goes to its owner: the async function, executor or callback
// under which it was made. A wait has lost if every such path ends at a race that has settled. Any `new Promise` may be one.
//
// The promise hook shows when a function or an executor begins, but not when it returns. The call stack shows that.
'use strict';

/** @import { Command } from './workflow_command.js' */
/** @import { Listen } from './workflow_interest.js' */
/**
 * @typedef {object} Link a promise on a path
 * @property {Link | undefined} owner
 * @property {Set<Link>} listeners the unsettled ones
 * @property {number} madeTurn
 * @property {number} [settledTurn]
 * @property {boolean} [isCall] whether a function or a constructor made it, and not a `then` or an `await`
 * @property {boolean} [isRace]
 * @property {Command[]} [takers] the lost waits that have taken a signal for it
 */

/** @type {Promise<unknown> | undefined} the one whose job runs */
let job;
/** @type {{ promise: Promise<unknown>, frames: NodeJS.CallSite[] }[]} the calls of this job that may still run, innermost last */
const calls = [];

/** @param {Promise<unknown>} promise */
function enterJob(promise) {
  job = promise;
  calls.length = 0;
}

/** @type {(callee: Function) => NodeJS.CallSite[]} outermost first; none if Error is frozen */
function framesAbove(callee) {
  const { prepareStackTrace, stackTraceLimit } = Error;
  /** @type {{ stack?: NodeJS.CallSite[] }} */
  const holder = {};
  Reflect.set(Error, 'prepareStackTrace', (/** @type {Error} */ _, /** @type {unknown} */ frames) => frames);
  Reflect.set(Error, 'stackTraceLimit', Infinity);
  try {
    Error.captureStackTrace(holder, callee);
    if (!Array.isArray(holder.stack)) return [];
    return holder.stack.filter((frame) => !frame.isAsync() && !frame.getFileName()?.startsWith('node:')).reverse();
  } finally {
    Reflect.set(Error, 'prepareStackTrace', prepareStackTrace);
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
  }
}

/** @type {(frames: NodeJS.CallSite[], call: NodeJS.CallSite[]) => boolean} only the called function may have moved on */
const isInside = (frames, call) => call.length <= frames.length && call.every((frame, depth) => (depth < call.length - 1
  ? frame.getPosition() === frames[depth].getPosition()
  : frame.getFunctionName() === frames[depth].getFunctionName()));

/** @type {(link: Link, owner: Link) => boolean} what a winner's callback starts, such as a queue's next task, has not raced */
function hasLostIn(link, owner) {
  if (!owner.isRace || owner.settledTurn === undefined) return false;
  const turn = link.settledTurn ?? link.madeTurn;
  return turn < owner.settledTurn || turn === owner.madeTurn;
}

/** @type {(start: Link | undefined) => Set<Link> | undefined} the links on its paths, if it has lost */
function lostPaths(start) {
  if (!start) return undefined;
  const links = new Set([start]);
  for (const link of links) {
    if (link.listeners.size > 0) for (const listener of link.listeners) links.add(listener);
    else if (!link.owner) return undefined;
    else if (!hasLostIn(link, link.owner)) links.add(link.owner);
  }
  return links;
}

/** The promises of one function or compensation. */
class Paths {
  /** @type {WeakMap<object, Link>} by promise */
  #links = new WeakMap();
  /** @type {Set<Command>} the lost waits that have taken a signal, until a promise on their paths is awaited again */
  #takers = new Set();
  #turn = 0;
  #onSettled;

  /** @param {Listen} onSettled */
  constructor(onSettled) {
    this.#onSettled = onSettled;
  }

  /** @type {(promise: Promise<unknown>, parent: Promise<unknown> | undefined, hook: Function) => void} `hook` is running */
  add(promise, parent, hook) {
    const frames = parent && calls.length === 0 ? [] : framesAbove(hook);
    const link = this.#link(promise, parent ? frames : frames.slice(0, -1));
    const source = parent && this.#links.get(parent);
    const maker = frames.at(-1);
    if (source) this.#listen(link, source);
    if (!parent && maker) {
      link.isCall = true;
      link.isRace = maker.isConstructor();
      calls.push({ promise, frames });
    }
    this.#onSettled(promise, () => {
      link.settledTurn = this.#turn;
      source?.listeners.delete(link);
    });
  }

  /** @param {Command} wait */
  addWait(wait) {
    this.#link(wait.handle, calls.length === 0 ? [] : framesAbove(this.addWait));
  }

  /** @param {Promise<unknown>} promise */
  markRace(promise) {
    const link = this.#links.get(promise);
    if (link) link.isRace = true;
  }

  /** @param {Command | undefined} command the one whose value it delivers */
  onTurn(command) {
    this.#turn++;
    const links = command && this.#lost(command);
    if (!links) return;
    this.#takers.add(command);
    for (const link of links) (link.takers ??= []).push(command);
  }

  /**
   * Whether a loser has taken or will take the signal of a new wait. A loser's own next wait misses nothing.
   * @type {(wait: Command, rivals: Command[]) => boolean} `rivals` are the older open waits of its name
   */
  followsLoser(wait, rivals) {
    if (this.#lost(wait)) return false;
    return [...this.#takers].some(({ signal }) => signal === wait.signal) || rivals.some((rival) => this.#lost(rival));
  }

  /** @param {Command} wait */
  #lost(wait) {
    return lostPaths(this.#links.get(wait.handle));
  }

  /** @type {(promise: Promise<unknown>, frames: NodeJS.CallSite[]) => Link} */
  #link(promise, frames) {
    while (calls.length > 0 && !isInside(frames, calls[calls.length - 1].frames)) calls.pop();
    const running = calls.at(-1)?.promise ?? job;
    const owner = running && this.#links.get(running);
    // Otherwise each `await` of a loop would lengthen the path.
    while (owner?.owner?.settledTurn !== undefined && !owner.owner.isRace) owner.owner = owner.owner.owner;
    const link = { owner, listeners: new Set(), madeTurn: this.#turn };
    this.#links.set(promise, link);
    return link;
  }

  /** @type {(link: Link, source: Link) => void} */
  #listen(link, source) {
    let call = link.owner;
    while (call && !call.isCall) call = call.owner;
    if (call === source) return;  // an async function is also the parent of what it awaits
    source.listeners.add(link);
    if (source.takers && !lostPaths(link)) for (const wait of source.takers.splice(0)) this.#takers.delete(wait);
  }
}

module.exports = { Paths, enterJob };
