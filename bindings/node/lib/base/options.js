// Finds misspelt options of the store's functions. Older defaults only warn, because programs pass extra properties.
'use strict';

const { isSignal } = require('./realm.js');

const WARNINGS_MAX = 1000;

const CALL = ['timeoutMs', 'signal'];
const KEYS = ['prefix', 'start', 'end'];
const PAGE = ['limit', 'reverse', 'keysOnly'];
const READ = [...CALL, 'stale', 'stalenessMs', 'leaseRead', 'revision'];

const KNOWN = {
  none: /** @type {string[]} */ ([]),
  call: CALL,
  signal: ['signal'],
  keys: KEYS,
  write: [...CALL, 'fence'],
  put: [...CALL, 'lease', 'previous', 'ttlMs', 'fence'],
  get: READ,
  delete: [...CALL, 'previous', 'fence'],
  cas: [...CALL, 'lease', 'fence'],
  range: [...READ, ...KEYS, ...PAGE, 'pageEntries'],
  transact: [...CALL, 'attempts', 'fence'],
  watch: [...CALL, ...KEYS, 'key', 'revision', 'previous', 'puts', 'deletes', 'progressMs', 'bufferBytes'],
  quota: ['bytesMax', 'keysMax', 'covers'],
  scanIndex: [...CALL, ...PAGE, 'value', 'start', 'end'],
  directory: [...CALL, 'create', 'existOk', 'layer'],
  batchPut: ['lease', 'previous'],
  batchDelete: ['previous'],
  batchRange: [...KEYS, ...PAGE],
  transactionPut: ['lease'],
  transactionRange: [...CALL, ...KEYS, ...PAGE, 'pageEntries'],
  placements: [...CALL, 'kind'],
  moveReplicas: [...CALL, 'kind', 'to', 'leader', 'unpin'],
  removeMember: [...CALL, 'force'],
  openGroup: [...CALL, 'found', 'key'],
  groupQuery: [...CALL, 'local'],
  backup: [...CALL, 'stale', 'code', 'omitStores'],
  node: [
    ...CALL, 'dir', 'listen', 'ticket', 'advertise', 'tags', 'keyFile', 'restoreFrom', 'heartbeatMs', 'electionMs',
    'historyRevisions', 'historyMs', 'deadVoterMs', 'journalSegmentBytes', 'cacheBytes', 'clockDriftPpm',
    'objectCapacityBytes',
    'leaseReads', 'memberReads', 'capabilities', 'relay', 'relayBytesPerSecond', 'nat', 'portMapping', 'mdns',
    'dhtBootstrap', 'peersFile', 'dataOnly', 'secretFile', 'expect', 'peers', 'moveBytesPerSecond', 'upgradeHold',
    'listenTcp', 'advertiseTcp', 'defaults', 'forward', 'silenceTimeoutMs',
  ],
};

/** @type {Set<string>} */
const warned = new Set();

/** @type {(rules: { wideWrites: string }, message: string) => void} */
function refuseOrWarn(rules, message) {
  if (rules.wideWrites === 'refuse') throw new TypeError(message);
  if (warned.has(message) || warned.size >= WARNINGS_MAX) return;
  warned.add(message);
  process.emitWarning(message, 'AspenWarning', 'ASPEN_UNKNOWN_OPTION');
}

/**
 * Throws, or warns once per function and option. The option's value is never printed.
 * @param {{ wideWrites: string }} rules
 * @param {string} where the function's name
 * @param {unknown} options
 * @param {keyof typeof KNOWN} kind
 */
function checkKnown(rules, where, options, kind = 'call') {
  if (typeof options !== 'object' || options === null) return;
  if (isSignal(options)) refuseOrWarn(rules, `${where}: pass the signal as an option: { signal }`);
  for (const name of Object.keys(options)) {
    if (!KNOWN[kind].includes(name)) {
      const shown = name.slice(0, 40).replace(/\p{Cc}/gu, '?');
      const known = kind === 'none' ? 'it has no options' : `the options are ${KNOWN[kind].join(', ')}`;
      refuseOrWarn(rules, `${where}: unknown option "${shown}"; ${known}`);
    } else if (Reflect.get(options, name) !== undefined) {
      continue;
    } else if (name === 'fence') {
      refuseOrWarn(rules, `${where}: fence is undefined; leave it out for an unfenced write`);
    } else if (kind === 'keys' && Reflect.get(options, 'prefix') === undefined) {
      refuseOrWarn(rules, `${where}: ${name} is undefined; leave it out for a range without that bound`);
    }
  }
}

module.exports = { checkKnown };
