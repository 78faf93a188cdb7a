// Adapters for automerge-repo: `aspen/automerge`. See automerge.d.ts.
'use strict';

const { AspenPeerAdapter } = require('./automerge_peers.js');
const { AspenStorageAdapter } = require('./automerge_storage.js');
const { AspenSyncAdapter } = require('./automerge_sync.js');

module.exports = { AspenPeerAdapter, AspenStorageAdapter, AspenSyncAdapter };
