// Jobs, schedules and hooks. See types/jobs.d.ts.
'use strict';

const { types } = require('node:util');
const api = require('../generated/api_gen.js');
const { bytes, count, nanoseconds, text } = require('../call.js');
const { Rules, releaseOf } = require('../base/defaults.js');
const { sending } = require('../monitoring/interceptors.js');
const { decodeValue, encodeValue, handlers, toDate } = require('./job_attempt.js');
const { POLICY, count32, policy } = require('./job_policy.js');
const { JobWorker } = require('./job_worker.js');
const { headerList, invoke, knownOptions, tagList } = require('../base/operation.js');
const { replyReader } = require('../payload/payload.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

const WORKFLOW_OPTIONS = ['strict', 'replayChecks', 'lossyValues', 'stepValues', 'onWait', 'badSignals'];

/** @type {(options: aspen.CallOptions) => aspen.CallOptions} */
const callOptions = ({ timeoutMs, signal }) => ({ timeoutMs, signal });

/** @type {(time: Date | undefined, what: string) => bigint} */
function unixMs(time, what) {
  if (time === undefined) return 0n;
  if (!types.isDate(time) || Number.isNaN(time.getTime())) throw new TypeError(`${what} must be a valid Date`);
  return BigInt(Math.max(time.getTime(), 1));
}

/** @type {(info: api.JobsInfo, withPayload?: boolean) => aspen.JobInfo} */
function toInfo({ submittedMs, startedMs, finishedMs, tickMs, payload, json, ...info }, withPayload = false) {
  return {
    ...info,
    state: /** @type {aspen.JobState} */ (info.state),
    priority: Number(info.priority),
    worker: info.worker || null,
    resultBlob: info.resultBlob || null,
    submitted: new Date(Number(submittedMs)),
    started: toDate(startedMs),
    finished: toDate(finishedMs),
    tick: toDate(tickMs),
    payload: withPayload ? decodeValue({ data: payload, json }) : undefined,
  };
}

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
      ? invoke(api.jobsWorkerResult, waiter.handle, call, waiter.token, this.id)
      : invoke(api.jobsResult, this.#owner.handle, call, this.id));
    return read(data, json);
  }

  /** @type {aspen.Job['signal']} */
  async signal(name, value, options) {
    await invoke(api.jobsSignal, this.#owner.handle, options, this.id, text(name, 'name'), ...encodeValue(value));
  }

  /** @type {aspen.Job['history']} */
  async history(options) {
    const events = await invoke(api.jobsHistory, this.#owner.handle, options, this.id);
    return events.map(({ timeMs, attempt, kind, name, data, json }) => {
      const message = ['failure', 'retry', 'error'].includes(kind) ? String(data) : undefined;
      const value = ['step', 'signal', 'call', 'result'].includes(kind) ? decodeValue({ data, json }) : message;
      return { time: toDate(timeMs), attempt, kind: /** @type {aspen.JobEvent['kind']} */ (kind), name, value };
    });
  }

  /** @type {(name: string, options?: aspen.CallOptions & { returns?: aspen.Schema }) => Promise<any>} */
  async get(name, options) {
    const { returns, ...call } = knownOptions(options, 'returns');
    const read = replyReader(returns);
    const values = await invoke(api.jobsValues, this.#owner.handle, call, this.id, text(name, 'name'));
    const found = values.find((value) => value.name === name);
    return found && read(found.data, found.json);
  }

  /** @type {aspen.Job['waits']} */
  async waits(options) {
    return (await invoke(api.jobsWaits, this.#owner.handle, options, this.id)).map(
      ({ kind, name, untilMs }) => ({ kind: /** @type {aspen.JobWait['kind']} */ (kind), name, until: toDate(untilMs) }));
  }

  /** @type {aspen.Job['cancel']} */
  async cancel(options) {
    return (await invoke(api.jobsCancel, this.#owner.handle, options, this.id)).changed;
  }

  /** @type {aspen.Job['retry']} */
  async retry(options) {
    await invoke(api.jobsRetry, this.#owner.handle, options, this.id);
  }

  /** @type {aspen.Job['failures']} */
  async failures(options) {
    return (await invoke(api.jobsFailures, this.#owner.handle, options, this.id)).map(
      ({ timeMs, worker, ...failure }) => ({ ...failure, time: new Date(Number(timeMs)), worker: worker || null }));
  }

  /** @type {aspen.Job['info']} */
  async info(options) {
    return toInfo(await invoke(api.jobsGet, this.#owner.handle, options, this.id), true);
  }

  /** @type {aspen.Job['logs']} */
  async logs(options) {
    const { after = 0, ...call } = knownOptions(options, 'after');
    const seen = BigInt(count(after || undefined, 'after') ?? 0);
    return (await invoke(api.jobsLogs, this.#owner.handle, call, this.id, seen)).map(
      ({ number, timeMs, ...line }) => ({ number: Number(number), time: new Date(Number(timeMs)), ...line }));
  }
}

/**
 * @param {string} kind
 * @param {unknown[]} payloads
 * @param {aspen.SubmitOptions | undefined} options
 * @param {boolean} optional whether the headers are
 */
function submitArguments(kind, payloads, options, optional) {
  const given = knownOptions(options, ...POLICY, 'delayMs', 'dedupId', 'after', 'headers');
  const { delayMs, dedupId = '', after = [] } = given;
  if (!Array.isArray(payloads) || !Array.isArray(after)) throw new TypeError('payloads and after must be arrays');
  const values = Array.from(payloads, encodeValue);
  const json = values.some((value) => value[1]);
  if (values.some((value) => value[1] !== json)) throw new TypeError('payloads must be all bytes or all JSON values');
  return /** @type {const} */ ([callOptions(given), text(kind, 'kind'),
    values.map(([data]) => data), json, ...policy(given), delayMs === 0 ? 0 : nanoseconds(delayMs, 'delayMs'),
    text(dedupId, 'dedupId'), after.map((job) => text(job instanceof Job ? job.id : job, 'a job id')),
    headerList(given.headers), optional]);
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
        const args = submitArguments(kind, payloads, final, optional);
        const jobs = await invoke(api.jobsSubmit, this.#owner.handle, ...args);
        return jobs.map(({ id }) => this.get(id));
      });
  }

  /** @type {aspen.Jobs['get']} */
  get(id) {
    return new Job(this.#owner, id);
  }

  /** @type {aspen.Jobs['find']} */
  async find(kind, dedupId, options) {
    const [job] = await invoke(api.jobsLookup, this.#owner.handle, options, text(kind, 'kind'), text(dedupId, 'dedupId'));
    return job ? this.get(job.id) : null;
  }

  /** @type {aspen.Jobs['list']} */
  async *list(options) {
    const { kind = '', state = '', limit, since, before, order = '', ...call } =
      knownOptions(options, 'kind', 'state', 'limit', 'since', 'before', 'order');
    for (let after = '', left = count32(limit, 'limit'); ;) {
      const page = await invoke(api.jobsFind, this.#owner.handle, call, text(kind, 'kind'), text(state, 'state'),
        after, left, unixMs(since, 'since'), unixMs(before, 'before'), text(order, 'order'));
      yield* page.map((info) => toInfo(info));
      if (page.length === 0 || page.length === left) return;
      if (left > 0) left -= page.length;
      after = page[page.length - 1].id;
    }
  }

  /** @type {aspen.Jobs['pause']} */
  async pause(kind, options) {
    return (await invoke(api.jobsPause, this.#owner.handle, options, text(kind, 'kind'))).changed;
  }

  /** @type {aspen.Jobs['resume']} */
  async resume(kind, options) {
    return (await invoke(api.jobsResume, this.#owner.handle, options, text(kind, 'kind'))).changed;
  }

  /** @type {aspen.Jobs['purge']} */
  async purge(kind, options) {
    const { state = '', before, ...call } = knownOptions(options, 'state', 'before');
    return Number((await invoke(api.jobsPurge, this.#owner.handle, call, text(kind, 'kind'), text(state, 'state'),
      unixMs(before, 'before'))).jobs);
  }

  /** @type {aspen.Jobs['kinds']} */
  async kinds(options) {
    /** @type {api.JobsKindInfo[]} */
    const all = await allPages((last) => invoke(api.jobsKinds, this.#owner.handle, options, last?.name ?? ''));
    return all.map(({ name, paused, ...counts }) => /** @type {aspen.JobKindInfo} */ (
      { name, ...Object.fromEntries(Object.entries(counts).map(([state, jobs]) => [state, Number(jobs)])), paused }));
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
    const { concurrency, leaseMs, tags, strict, replayChecks, lossyValues, stepValues, onWait, badSignals, ...call } =
      knownOptions(options, 'concurrency', 'leaseMs', 'tags', ...workflow ? WORKFLOW_OPTIONS : []);
    const stated = { replayChecks, lossyValues, stepValues, onWait, badSignals };
    const rules = new Rules(`workflow ${text(kind, 'kind')}`, stated, releaseOf(options) ?? this.#owner.release);
    const handle = await invoke(api.jobsWork, this.#owner.handle, call, kind,
      count32(concurrency, 'concurrency'), nanoseconds(leaseMs, 'leaseMs'), tagList(tags), workflow, strict === true,
      workflow, workflow && process.env.ASPEN_REPLAY_ALWAYS === '1', strict === false, replayChecks ?? '', releaseOf(options) ?? '');
    return new JobWorker(this.#owner, kind, handle, handler, workflow ? rules : undefined);
  }

  /** @type {aspen.Jobs['schedule']} */
  async schedule(kind, payload, options) {
    const given = knownOptions(options, ...POLICY, 'everyMs', 'cron', 'timeZone', 'missed', 'name');
    const { everyMs, cron = '', timeZone = '', missed = '', name = 'default' } = given;
    await invoke(api.jobsScheduleSet, this.#owner.handle, callOptions(given), text(kind, 'kind'), text(name, 'name'),
      ...encodeValue(payload), ...policy(given), nanoseconds(everyMs, 'everyMs'), text(cron, 'cron'),
      text(timeZone, 'timeZone'), text(missed, 'missed'));
  }

  /** @type {aspen.Jobs['unschedule']} */
  async unschedule(kind, name = 'default', options = {}) {
    await invoke(api.jobsScheduleRemove, this.#owner.handle, options, text(kind, 'kind'), text(name, 'name'));
  }

  /** @type {aspen.Jobs['schedules']} */
  async schedules(options) {
    /** @type {api.JobsScheduleInfo[]} */
    const all = await allPages(
      (last) => invoke(api.jobsSchedules, this.#owner.handle, options, last?.kind ?? '', last?.name ?? ''));
    return all.map(({ kind, name, everyNs, cron, timeZone, missed, nextMs, lastJob, refused }) => ({
      kind, name, everyMs: everyNs / 1e6 || null, cron: cron || null, timeZone: timeZone || null, missed,
      next: toDate(nextMs), lastJob: lastJob || null, refused: Number(refused),
    }));
  }

  /** @type {aspen.Jobs['cronTicks']} */
  async cronTicks(cron, options) {
    const { count: wanted = 1, timeZone = '', after, ...call } = knownOptions(options, 'count', 'timeZone', 'after');
    const ticks = await invoke(api.jobsCronTicks, this.#owner.handle, call, text(cron, 'cron'),
      text(timeZone, 'timeZone'), BigInt(after === undefined ? 0 : Number(after) || 1), count32(wanted, 'count'));
    return ticks.map(({ timeMs }) => new Date(Number(timeMs)));
  }

  /** @type {aspen.Jobs['hook']} */
  async hook(kind, options) {
    const given = knownOptions(options, ...POLICY, 'prefix', 'members', 'name');
    const { prefix, members = false, name = 'default' } = given;
    if ((prefix !== undefined) === members) throw new TypeError('a hook needs either a prefix or members: true');
    await invoke(api.jobsHookSet, this.#owner.handle, callOptions(given), text(kind, 'kind'), text(name, 'name'),
      bytes(prefix ?? '', 'prefix'), members === true, ...policy(given));
  }

  /** @type {aspen.Jobs['unhook']} */
  async unhook(kind, name = 'default', options = {}) {
    await invoke(api.jobsHookRemove, this.#owner.handle, options, text(kind, 'kind'), text(name, 'name'));
  }

  /** @type {aspen.Jobs['hooks']} */
  async hooks(options) {
    return invoke(api.jobsHooks, this.#owner.handle, options);
  }
}

module.exports = { Jobs, allPages, submitArguments };
