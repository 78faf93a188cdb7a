// What keeps a store in order: its history, quotas, members, backups and their verification. See keeping.d.ts.
'use strict';

const api = require('./generated/api_gen.js');
const native = require('./native.js');
const { bytes, checkOptions, count, runOn, uint64 } = require('./call.js');
const { run, text } = require('./call.js');
const { refuseInDaemon } = require('./daemons/daemon_event.js');
const { invoke } = require('./base/operation.js');
const { defaultsOf, environmentRelease } = require('./base/defaults.js');
const { checkKnown } = require('./base/options.js');
const { texts } = require('./base/values.js');

const QUOTA_SIZE = 7;

function compact(handle, revision, options) {
  if (revision === undefined) throw new TypeError('revision must be a bigint');
  const at = uint64(revision, 'revision');
  return runOn(handle, options, (...call) => native.compact(...call, at));
}

function setQuota(handle, prefix, quota, options) {
  const { bytesMax, keysMax, covers } = checkOptions(quota);
  const covered = ['keys', 'all', undefined].indexOf(covers);  // as ASPEN_COVERS_*
  if (covered < 0) throw new TypeError("covers must be 'keys' or 'all'");
  // A name with a mistake in it, or a variable without a value, must not remove the quota.
  if (bytesMax === undefined && keysMax === undefined) {
    throw new TypeError('a quota has bytesMax or keysMax; null is no limit, and both null remove it');
  }
  const limit = (value, what) => (value === null ? 0 : count(value, what) ?? 0);
  const limits = [limit(bytesMax, 'bytesMax'), limit(keysMax, 'keysMax')];
  const p = bytes(prefix, 'prefix');
  return runOn(handle, options, (...call) => native.quotaSet(...call, p, ...limits, covered));
}

async function quotas(handle, options) {
  const flat = await runOn(handle, options, (...call) => native.quotaList(...call));
  return Array.from({ length: flat.length / QUOTA_SIZE }, (_, i) => {
    const [prefix, bytesMax, keysMax, used, keys, counting, use] = flat.slice(QUOTA_SIZE * i, QUOTA_SIZE * (i + 1));
    const quota = { prefix, bytesMax: bytesMax || null, keysMax: keysMax || null, bytes: used, keys, counting };
    return 'keys' in use ? { ...quota, covers: 'all', use } : quota;
  });
}

async function removeMember(handle, nodeId, options) {
  refuseInDaemon();
  const id = text(nodeId, 'nodeId');
  const { timeoutMs, signal, force = false } = checkOptions(options);
  if (typeof force !== 'boolean') throw new TypeError('force must be true or false');
  return (await invoke(api.memberDecommission, handle, { timeoutMs, signal }, id, force)).wasMember;
}

async function forgetGroup(handle, id, options) {
  refuseInDaemon();
  if (id === undefined) throw new TypeError('id must be a bigint');
  await invoke(api.groupForget, handle, options, uint64(id, 'id'));
}

function transferLeadership(handle, nodeId, options) {
  refuseInDaemon();
  const id = nodeId === undefined ? undefined : text(nodeId, 'nodeId');
  const { timeoutMs, signal } = checkOptions(options);
  return runOn(handle, { timeoutMs, signal }, (...call) => native.leaderTransfer(...call, id));
}

async function backup(handle, target, options) {
  const descriptor = typeof target === 'number';
  if (descriptor && !(Number.isSafeInteger(target) && target > 0)) {
    throw new RangeError('target must be a directory, or a descriptor above 0');
  }
  const rest = descriptor ? [undefined, target] : [text(target, 'target'), 0];
  const { timeoutMs, signal, stale, code = '', omitStores = [] } = checkOptions(options);
  rest.push(text(code, 'code'), texts(omitStores, 'omitStores'));
  return JSON.parse(await runOn(handle, { timeoutMs, signal, stale }, (...call) => native.backup(...call, ...rest)));
}

// A report of damage comes with a failure, and is what was asked for all the same.
async function verify(dir, options) {
  checkKnown(defaultsOf(environmentRelease()), 'verify', options, 'signal');
  const path = text(dir, 'dir');
  const { signal } = checkOptions(options);
  try {
    return JSON.parse(await run((tag) => native.verify(path, tag), signal));
  } catch (error) {
    if (!error.report) throw error;
    return JSON.parse(error.report);
  }
}

Object.assign(exports, { backup, verify });
Object.assign(exports, { compact, quotas, setQuota });
Object.assign(exports, { forgetGroup, removeMember, transferLeadership });
