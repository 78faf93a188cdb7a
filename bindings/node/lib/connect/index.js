// Connect's clients and services over aspen's RPC: `aspen/connect`. See index.d.ts.
'use strict';

try {
  require('@connectrpc/connect');
} catch (cause) {
  throw new Error('aspen/connect needs Connect 2; run: npm install @connectrpc/connect @bufbuild/protobuf', { cause });
}

const { callKey } = require('./handler.js');
const { serve } = require('./server.js');
const { createTransport } = require('./transport.js');

exports.callKey = callKey;
exports.createTransport = createTransport;
exports.serve = serve;
