// Jobs, schedules and hooks. See types/jobs.d.ts.
'use strict';

const named = require('../generated/named_gen.js');
const { checkOptions, count, text } = require('../call.js');
const { Rules, releaseOf } = require('../base/defaults.js');
const { sending } = require('../monitoring/interceptors.js');
const { decodeValue, encodeValue, handlers } = require('./job_attempt.js');
const { workerPolicy } = require('./job_policy.js');
const { count32, statesRights } = require('../base/values.js');
const { JobWorker } = require('./job_worker.js');
const { knownOptions } = require('../base/operation.js');
const { PARTY, relate } = require('../base/party.js');
const { replyReader } = require('../payload/payload.js');
const { refuseGenerator } = require('../base/generators.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

const WORKFLOW_OPTIONS = ['strict', 'replayChecks', 'lossyValues', 'stepValues', 'onWait', 'badSignals', 'onError',
  'stepPolicy'];

/**
 * @template T
 * @param {(last: T | undefined) => Promise<T[]>} fetch
 * @returns {Promise<T[]>}
 */
async function allPages(fetch) {
  const all = [];
  for (let page = await fetch(undefined); page.length > 0; page = await fetch(page.at(-1))) all.push(...page);
  return all;
}

/** @implements {aspen.Job} */
class Job {
  #owner;

  /**
   * @param {Owner} owner
   * @param {string} id
   */
  constructor(owner, id) {
    this.#owner = owner;
    this.id = text(id, 'a job id');
  }

  /** @type {(options?: aspen.CallOptions & { returns?: aspen.Schema }) => Promise<any>} */
  async result(options) {
    const { returns, ...call } = knownOptions(options, 'returns');
    const read = replyReader(returns);
    const waiter = handlers.getStore();
    const { data, json } = await (waiter?.owner === this.#owner && this.id.startsWith(`${waiter.kind}/`)
      ? named.jobsWorkerResult(waiter.handle, waiter.token, this.id, call)
      : named.jobsResult(this.#owner.handle, this.id, call));
    return read(data, json);
  }

  /** @type {aspen.Job['signal']} */
  async signal(name, value, options) {
    await named.jobsSignal(this.#owner.handle, this.id, name, ...encodeValue(value), options);
  }

  /** @type {(name: string, value?: unknown, options?: aspen.CallOptions & { returns?: aspen.Schema }) => Promise<any>} */
  async request(name, value, options) {
    const { returns, ...call } = knownOptions(options, 'returns');
    const read = replyReader(returns);
    const { data, json } = await named.jobsSendRequest(this.#owner.handle, this.id, name, ...encodeValue(value), call);
    return read(data, json);
  }

  [PARTY]() {
    return [`${this.id}.job`, 0n];
  }

  /** @type {aspen.Job['link']} */
  async link(other, options) {
    await relate(named.daemonLink, this.#owner.handle, this, other, options);
  }

  /** @type {aspen.Job['unlink']} */
  async unlink(other, options) {
    await relate(named.daemonUnlink, this.#owner.handle, this, other, options);
  }

  /** @type {aspen.Job['monitor']} */
  async monitor(other, options) {
    await relate(named.daemonMonitor, this.#owner.handle, this, other, options);
  }

  /** @type {aspen.Job['demonitor']} */
  async demonitor(other, options) {
    await relate(named.daemonDemonitor, this.#owner.handle, this, other, options);
  }

  /** @type {aspen.Job['history']} */
  async history(options) {
    return (await named.jobsHistory(this.#owner.handle, this.id, options)).map((event) => {
      const message = ['failure', 'retry', 'error'].includes(event.kind) ? String(event.data) : undefined;
      const value = ['step', 'signal', 'call', 'result'].includes(event.kind) ? decodeValue(event) : message;
      return named.toJobEvent(event, value);
    });
  }

  /** @type {(name: string, options?: aspen.CallOptions & { returns?: aspen.Schema }) => Promise<any>} */
  async get(name, options) {
    const { returns, ...call } = knownOptions(options, 'returns');
    const read = replyReader(returns);
    const values = await named.jobsValues(this.#owner.handle, this.id, name, call);
    const found = values.find((value) => value.name === name);
    return found && read(found.data, found.json);
  }

  /** @type {aspen.Job['waits']} */
  async waits(options) {
    return named.jobsWaits(this.#owner.handle, this.id, options);
  }

  /** @type {aspen.Job['cancel']} */
  async cancel(options) {
    return (await named.jobsCancel(this.#owner.handle, this.id, options)).changed;
  }

  /** @type {aspen.Job['terminate']} */
  async terminate(reason = '', options = undefined) {
    return (await named.jobsTerminate(this.#owner.handle, this.id, reason, options)).changed;
  }

  /** @type {aspen.Job['retry']} */
  async retry(options) {
    await named.jobsRetry(this.#owner.handle, this.id, options);
  }

  /** @type {aspen.Job['failures']} */
  async failures(options) {
    return named.jobsFailures(this.#owner.handle, this.id, options);
  }

  /** @type {aspen.Job['info']} */
  async info(options) {
    const info = await named.jobsGet(this.#owner.handle, this.id, options);
    return named.toJobInfo(info, decodeValue({ data: info.payload, json: info.json }));
  }

  /** @type {aspen.Job['logs']} */
  async logs(options) {
    const { after = 0, ...call } = knownOptions(options, 'after');
    const seen = BigInt(count(after || undefined, 'after') ?? 0);
    return named.jobsLogs(this.#owner.handle, this.id, seen, call);
  }
}

/**
 * The options of a submission that the generated functions leave to the binding.
 * @param {aspen.SubmitOptions | undefined} options
 * @param {boolean} headersOptional
 */
function internalOptions(options, headersOptional) {
  const { after = [], withSignal, activeId } = checkOptions(options);
  if (activeId === '') throw new TypeError('activeId is empty');
  if (!Array.isArray(after)) throw new TypeError('after must be an array');
  const ids = after.map((job) => text(job instanceof Job ? job.id : job, 'a job id'));
  const confined = statesRights(checkOptions(options));
  const internal = { after: ids, headersOptional, confined, others: ['after', 'withSignal'] };
  if (withSignal === undefined) return internal;
  if (!Array.isArray(withSignal) || !withSignal[0]) throw new TypeError("withSignal must be a name and a value, as in ['add', item]");
  const [signalValue, signalJson] = encodeValue(withSignal[1]);
  return { ...internal, signalName: text(withSignal[0], 'a signal name'), signalValue, signalJson };
}

/** @type {(payloads: unknown[]) => [data: Uint8Array[], json: boolean]} */
function encodeAll(payloads) {
  if (!Array.isArray(payloads)) throw new TypeError('payloads must be an array');
  const values = Array.from(payloads, encodeValue);
  const json = values.some((value) => value[1]);
  if (values.some((value) => value[1] !== json)) throw new TypeError('payloads must be all bytes or all JSON values');
  return [values.map(([data]) => data), json];
}

/** @implements {aspen.Jobs} */
class Jobs {
  #owner;

  /** @param {Owner} owner */
  constructor(owner) {
    this.#owner = owner;
  }

  /** @type {aspen.Jobs['submit']} */
  async submit(kind, payload, options) {
    return (await this.submitMany(kind, [payload], options))[0];
  }

  /** @type {aspen.Jobs['submitMany']} */
  async submitMany(kind, payloads, options) {
    return sending(this.#owner, { kind: 'job_submit', name: kind, batch: payloads }, options,
      async (final, optional) => {
        const internal = internalOptions(final, optional);
        const jobs = await named.jobsSubmit(this.#owner.handle, kind, ...encodeAll(payloads), final, internal);
        return jobs.map(({ id }) => this.get(id));
      });
  }

  /** @type {aspen.Jobs['get']} */
  get(id) {
    return new Job(this.#owner, id);
  }

  /** @type {aspen.Jobs['find']} */
  async find(kind, dedupId, options) {
    const [job] = await named.jobsLookup(this.#owner.handle, kind, dedupId, options);
    return job ? this.get(job.id) : null;
  }

  /** @type {aspen.Jobs['list']} */
  async *list(options) {
    const { kind = '', state = '', limit, since, before, order, ...call } =
      knownOptions(options, 'kind', 'state', 'limit', 'since', 'before', 'order');
    const wanted = { since, before, order, ...call };
    for (let after = '', left = count32(limit, 'limit'); ;) {
      const page = await named.jobsFind(this.#owner.handle, kind, state, after, wanted, { limit: left });
      yield* page.map((info) => named.toJobInfo(info, undefined));
      if (page.length === 0 || page.length === left) return;
      if (left > 0) left -= page.length;
      after = page[page.length - 1].id;
    }
  }

  /** @type {aspen.Jobs['pause']} */
  async pause(kind, options) {
    return (await named.jobsPause(this.#owner.handle, kind, options)).changed;
  }

  /** @type {aspen.Jobs['resume']} */
  async resume(kind, options) {
    return (await named.jobsResume(this.#owner.handle, kind, options)).changed;
  }

  /** @type {aspen.Jobs['purge']} */
  async purge(kind, options) {
    return Number((await named.jobsPurge(this.#owner.handle, kind, options)).jobs);
  }

  /** @type {aspen.Jobs['kinds']} */
  async kinds(options) {
    return allPages((last) => named.jobsKinds(this.#owner.handle, last?.name ?? '', options));
  }

  /** @type {aspen.Jobs['worker']} */
  worker(kind, handler, options) {
    return this.#work(kind, handler, false, options);
  }

  /** @type {aspen.Jobs['workflow']} */
  workflow(kind, handler, options) {
    return this.#work(kind, handler, true, options);
  }

  /**
   * @param {string} kind
   * @param {aspen.WorkflowHandler} handler
   * @param {boolean} workflow
   * @param {aspen.WorkflowOptions} [options]
   */
  async #work(kind, handler, workflow, options) {
    if (typeof handler !== 'function') throw new TypeError('the handler must be a function');
    refuseGenerator(handler, 'the handler');
    const { strict, replayChecks, lossyValues, stepValues, onWait, badSignals, onError, stepPolicy } =
      workflow ? checkOptions(options) : {};
    const stated = { replayChecks, lossyValues, stepValues, onWait, badSignals, onError };
    const rules = new Rules(`workflow ${text(kind, 'kind')}`, stated, releaseOf(options) ?? this.#owner.release);
    const handle = await named.jobsWork(this.#owner.handle, kind, options, {
      workflow,
      turns: workflow,
      strict: strict === true,
      lenient: strict === false,
      replayAlways: workflow && process.env.ASPEN_REPLAY_ALWAYS === '1',
      replayChecks,
      onError,
      ...workerPolicy(stepPolicy),
      defaults: releaseOf(options),
      others: workflow ? WORKFLOW_OPTIONS : [],
    });
    return new JobWorker(this.#owner, kind, handle, handler, workflow ? rules : undefined);
  }

  /** @type {aspen.Jobs['schedule']} */
  async schedule(kind, payload, options) {
    const { name = 'default' } = checkOptions(options);
    const internal = { confined: statesRights(checkOptions(options)), others: ['name'] };
    await named.jobsScheduleSet(this.#owner.handle, kind, name, ...encodeValue(payload), options, internal);
  }

  /** @type {aspen.Jobs['unschedule']} */
  async unschedule(kind, name = 'default', options = {}) {
    await named.jobsScheduleRemove(this.#owner.handle, kind, name, options);
  }

  /** @type {aspen.Jobs['schedules']} */
  async schedules(options) {
    return allPages((last) => named.jobsSchedules(this.#owner.handle, last?.kind ?? '', last?.name ?? '', options));
  }

  /** @type {aspen.Jobs['cronTicks']} */
  async cronTicks(cron, options) {
    const { count: wanted = 1, timeZone = '', after, ...call } = knownOptions(options, 'count', 'timeZone', 'after');
    const afterMs = BigInt(after === undefined ? 0 : Number(after) || 1);
    const ticks = await named.jobsCronTicks(this.#owner.handle, cron, timeZone, afterMs, wanted, call);
    return ticks.map(({ timeMs }) => new Date(Number(timeMs)));
  }

  /** @type {aspen.Jobs['hook']} */
  async hook(kind, options) {
    const { prefix, members = false, name = 'default' } = checkOptions(options);
    if ((prefix !== undefined) === members) throw new TypeError('a hook needs either a prefix or members: true');
    const others = ['prefix', 'members', 'name'];
    await named.jobsHookSet(this.#owner.handle, kind, name, prefix ?? '', members === true, options, { others });
  }

  /** @type {aspen.Jobs['unhook']} */
  async unhook(kind, name = 'default', options = {}) {
    await named.jobsHookRemove(this.#owner.handle, kind, name, options);
  }

  /** @type {aspen.Jobs['hooks']} */
  async hooks(options) {
    return named.jobsHooks(this.#owner.handle, options);
  }
}

module.exports = { Jobs, allPages, internalOptions };
