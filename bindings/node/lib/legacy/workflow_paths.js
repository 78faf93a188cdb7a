// Finds the waits that have lost a race, however they are wrapped.
//
// A promise's value goes to its listeners. Without any, it goes to its owner: the async function, executor or callback
// under which it was made. A wait has lost if every such path ends at a race that has settled. Any `new Promise` may be one.
//
// A deferred is a promise whose executor starts nothing, as from `Promise.withResolvers`. Nothing shows who holds its
// `resolve`. So a branch without listeners races for the newest deferred that was pending at its start, until it resolves one.
//
// The promise hook shows when a function or an executor begins, but not when it returns. The call stack shows that.
'use strict';

const { framesAbove, givesResolve, isChainedByHand, isCombining, isInside } = require('./workflow_frames.js');

/** @import { Command } from '../workflows/workflow_command.js' */
/** @import { Frames } from './workflow_frames.js' */
/** @import { Listen } from './workflow_interest.js' */
/**
 * @typedef {object} Link a promise on a path
 * @property {Link | undefined} owner
 * @property {Set<Link>} listeners the unsettled ones
 * @property {number} madeTurn
 * @property {number} [settledTurn]
 * @property {boolean} [isCall] whether a function or a constructor made it, and not a `then` or an `await`
 * @property {boolean} [isRace]
 * @property {boolean} [isDeferred] until it is resolved
 * @property {Link | undefined} [racesFor] a deferred
 * @property {Command[]} [takers] the lost waits that have taken a signal for it
 */

/** @type {Promise<unknown> | undefined} the one whose job runs */
let job;
/** @type {{ promise: Promise<unknown>, frames: Frames }[]} the calls of this job that may still run, innermost last */
const calls = [];
/** @type {Promise<unknown> | undefined} that an `await` has just put around its operand; the next promise suspends the function */
let wrapper;
/** @type {WeakMap<object, Paths>} of each deferred */
const makers = new WeakMap();

/** @param {Promise<unknown>} promise */
function enterJob(promise) {
  job = promise;
  wrapper = undefined;
  calls.length = 0;
}

/** @param {Promise<unknown>} promise */
function onResolved(promise) {
  makers.get(promise)?.onResolved(promise);
}

/** @type {(link: Link) => Link | undefined} */
function enclosingCall(link) {
  let call = link.owner;
  while (call && !call.isCall) call = call.owner;
  return call;
}

/** @param {Frames} frames */
function dropReturnedCalls(frames) {
  while (calls.length > 0 && !isInside(frames, calls[calls.length - 1].frames)) calls.pop();
}

/**
 * Whether `link` took part in the settled race `owner`. A promise that the winner's callback makes, such as a queue's next
 * task, comes too late for that.
 * @type {(link: Link, owner: Link) => boolean}
 */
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
    else if (link.racesFor?.settledTurn !== undefined) continue;
    else if (!link.owner) return undefined;
    else if (!hasLostIn(link, link.owner)) links.add(link.owner);
  }
  return links;
}

/** The promises of one function or compensation. */
class Paths {
  /** Whether it has seen no call, for lack of the hook or of call stacks. */
  isBlind = true;
  /** @type {WeakMap<object, Link>} by promise */
  #links = new WeakMap();
  /** @type {Set<Command>} the lost waits that have taken a signal, until a promise on their paths is awaited again */
  #takers = new Set();
  /** @type {Link[]} the newest last; some are none any more */
  #deferreds = [];
  #turn = 0;
  #onSettled;

  /** @param {Listen} onSettled */
  constructor(onSettled) {
    this.#onSettled = onSettled;
  }

  /** @type {(promise: Promise<unknown>, parent: Promise<unknown> | undefined, hook: Function) => void} `hook` is running */
  add(promise, parent, hook) {
    const deferred = this.#newestDeferred();
    const suspends = parent !== undefined && parent === wrapper;
    const frames = suspends || (parent && calls.length === 0 && !deferred) ? [] : framesAbove(hook);
    if (!suspends) dropReturnedCalls(parent || isCombining(frames.at(-1)) ? frames : frames.slice(0, -1));
    const link = this.#link(promise);
    const source = parent && this.#links.get(parent);
    wrapper = parent && parent === calls.at(-1)?.promise ? promise : undefined;
    if (suspends) calls.pop();
    if (source) this.#listen(link, source);
    // `Promise.all` and the like also make a promise for each member that is no plain one.
    if (!parent && frames.length > (calls.at(-1)?.frames.length ?? 0)) this.#enterCall(promise, link, frames);
    const isBranch = deferred?.isDeferred && (link.isCall || isChainedByHand(frames));
    if (isBranch && !enclosingCall(link)?.isRace) link.racesFor = deferred;
    this.#onSettled(promise, () => {
      link.settledTurn = this.#turn;
      source?.listeners.delete(link);
    });
  }

  /** @param {Command} wait */
  addWait(wait) {
    if (calls.length > 0) dropReturnedCalls(framesAbove(this.addWait));
    this.#link(wait.handle);
  }

  /**
   * The running branch has won, and what it has received is seen.
   * @param {Promise<unknown>} promise a deferred
   */
  onResolved(promise) {
    const deferred = this.#links.get(promise);
    if (deferred) deferred.isDeferred = false;
    const links = new Set([job && this.#links.get(job)]);
    for (const link of links) {
      if (!link) continue;
      for (const next of link.listeners.size > 0 ? link.listeners : [link.owner]) links.add(next);
      if (!link.racesFor || link.listeners.size > 0) continue;
      link.racesFor = undefined;
      this.#clearSuspicion(link);
    }
  }

  /** @type {(promise: Promise<unknown>, isRace: boolean) => void} when `Promise.all` or the like has returned it */
  onCombined(promise, isRace) {
    const depth = calls.findLastIndex((call) => call.promise === promise);
    if (depth >= 0) calls.length = depth;
    const link = this.#links.get(promise);
    if (link) link.isRace = isRace;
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

  #newestDeferred() {
    while (this.#deferreds.at(-1)?.isDeferred === false) this.#deferreds.pop();
    return this.#deferreds.at(-1);
  }

  /** @type {(promise: Promise<unknown>, link: Link, frames: Frames) => void} */
  #enterCall(promise, link, frames) {
    this.isBlind = false;
    calls.push({ promise, frames });
    link.isCall = true;
    if (!givesResolve(frames[frames.length - 1])) return;
    link.isRace = link.isDeferred = true;
    this.#deferreds.push(link);
    makers.set(promise, this);
  }

  /** @type {(promise: Promise<unknown>) => Link} */
  #link(promise) {
    const running = calls.at(-1)?.promise ?? job;
    const owner = running && this.#links.get(running);
    if (running && owner?.isDeferred) {
      owner.isDeferred = false;
      makers.delete(running);
    }
    // Otherwise each `await` of a loop would lengthen the path.
    while (owner?.owner?.settledTurn !== undefined && !owner.owner.isRace) owner.owner = owner.owner.owner;
    const link = { owner, listeners: new Set(), madeTurn: this.#turn };
    this.#links.set(promise, link);
    return link;
  }

  /** @type {(link: Link, source: Link) => void} */
  #listen(link, source) {
    if (enclosingCall(link) === source) return;  // an async function is also the parent of what it awaits
    source.listeners.add(link);
    if (source.takers && !lostPaths(link)) this.#clearSuspicion(source);
  }

  /** @param {Link} link */
  #clearSuspicion(link) {
    for (const wait of link.takers?.splice(0) ?? []) this.#takers.delete(wait);
  }
}

module.exports = { Paths, enterJob, onResolved };
