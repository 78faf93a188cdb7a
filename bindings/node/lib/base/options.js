// Warns about misspelt options of the store's functions. Throwing would break programs that pass extra properties.
'use strict';

const WARNINGS_MAX = 1000;

const CALL = ['timeoutMs', 'signal'];
const KEYS = ['prefix', 'start', 'end'];
const PAGE = ['limit', 'reverse', 'keysOnly'];
const READ = [...CALL, 'stale', 'stalenessMs', 'leaseRead', 'revision'];

const KNOWN = {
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

/**
 * Warns once per function and option. The option's value is never printed.
 * @param {string} where the function's name
 * @param {unknown} options
 * @param {keyof typeof KNOWN} kind
 */
function warnUnknown(where, options, kind = 'call') {
  if (typeof options !== 'object' || options === null) return;
  for (const name of Object.keys(options)) {
    if (KNOWN[kind].includes(name)) continue;
    const shown = name.slice(0, 40).replace(/\p{Cc}/gu, '?');
    const message = `${where}: unknown option "${shown}"; the options are ${KNOWN[kind].join(', ')}`;
    if (warned.has(message) || warned.size >= WARNINGS_MAX) continue;
    warned.add(message);
    process.emitWarning(message, 'AspenWarning', 'ASPEN_UNKNOWN_OPTION');
  }
}

module.exports = { warnUnknown };
