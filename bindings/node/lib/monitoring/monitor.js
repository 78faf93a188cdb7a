// Health, diagnostics, metrics and the log callback. See types/monitor.d.ts.
'use strict';

const { Socket } = require('node:net');
const { createInterface } = require('node:readline');

const api = require('../generated/api_gen.js');
const { text } = require('../call.js');
const { LEVELS, logPipe } = require('../log.js');
const { invoke, knownOptions } = require('../base/operation.js');
const { isError } = require('../base/realm.js');
const { refuseGenerator } = require('../base/generators.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

const STATES = /** @type {const} */ (['healthy', 'degraded', 'unhealthy']);
const VERDICTS = /** @type {const} */ (['ok', 'warning', 'failure']);

/** @type {(owner: Owner, options?: aspen.CallOptions) => Promise<aspen.Health>} */
async function health(owner, options) {
  const { state, problems } = await invoke(api.healthCheck, owner.handle, options);
  return { state: STATES[state], problems };
}

/** @type {(owner: Owner, options?: aspen.CallOptions) => Promise<void>} */
const checkReady = (owner, options) => invoke(api.healthReady, owner.handle, options);

/** @type {(owner: Owner, options?: aspen.CallOptions) => Promise<aspen.Finding[]>} */
async function diagnose(owner, options) {
  const findings = await invoke(api.healthDiagnose, owner.handle, options);
  return findings.map((finding) => ({ ...finding, verdict: VERDICTS[finding.verdict] }));
}

/** @type {(owner: Owner, options?: aspen.MetricsOptions) => Promise<string>} */
async function metrics(owner, options) {
  const { of = 'self', ...call } = knownOptions(options, 'of');
  return (await invoke(api.metricsText, owner.handle, call, text(of, 'of'))).toString();
}

/** @type {(owner: Owner, options?: aspen.InspectOptions) => Promise<aspen.Activity[]>} */
async function inspect(owner, options) {
  const { of = 'self', engine = false, ...call } = knownOptions(options, 'of', 'engine');
  const rows = await invoke(api.inspect, owner.handle, call, text(of, 'of'), engine);
  return rows.map(({ ageNs, timeLeftNs, ...row }) => ({
    ...row,
    kind: /** @type {aspen.Activity['kind']} */ (row.kind),
    parent: row.parent || null,
    task: row.task === 0n ? null : String(row.task),
    caller: row.caller || null,
    ageMs: ageNs / 1e6,
    timeLeftMs: timeLeftNs / 1e6 || null,
  }));
}

/** @type {typeof aspen.logToCallback} */
function logToCallback(callback, level = 'info') {
  if (typeof callback !== 'function') throw new TypeError('callback must be a function');
  refuseGenerator(callback, 'callback');
  const input = new Socket({ fd: logPipe(level), readable: true, writable: false }).unref();
  createInterface({ input }).on('line', async (line) => {
    const [head, number, timeNs] = /^(\d) (\d+) /.exec(line) ?? [];
    if (head === undefined) return;
    const name = /** @type {aspen.LogLevel} */ (LEVELS[Number(number)]);
    try {
      await callback({ time: new Date(Number(timeNs) / 1e6), level: name, message: line.slice(head.length) });
    } catch (error) {
      // As text, because Node.js refuses an error of another realm.
      if (isError(error)) process.emitWarning(String(error.message), String(error.name));
      else process.emitWarning('the log callback failed');
    }
  });
}

module.exports = { checkReady, diagnose, health, inspect, logToCallback, metrics };
