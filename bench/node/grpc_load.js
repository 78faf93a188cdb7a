// An echo service and its callers on @grpc/grpc-js, from the folder `--package`. Bodies are raw bytes, without protobuf.
'use strict';

const { readFileSync } = require('node:fs');
const { promisify } = require('node:util');
const { BODY, measure, options, report, work } = require('./closed_loop.js');

const grpc = require(options.package);

const SETTINGS = { 'grpc.enable_channelz': 0, 'grpc.enable_http_proxy': 0 };

/** @type {(bytes: Buffer) => Buffer} */
const raw = (bytes) => bytes;

/** @type {(call: { request: Buffer }, reply: (error: null, body: Buffer) => void) => void} */
const echo = (call, reply) => reply(null, call.request);

async function main() {
  const certificate = options.certificate && readFileSync(options.certificate);
  if (work === 'serve') {
    const server = new grpc.Server(SETTINGS);
    server.register('/bench/echo', echo, raw, raw, 'unary');
    const credentials = certificate
      ? grpc.ServerCredentials.createSsl(null, [{ private_key: readFileSync(options.key), cert_chain: certificate }])
      : grpc.ServerCredentials.createInsecure();
    report({ target: `127.0.0.1:${await promisify(server.bindAsync).call(server, '127.0.0.1:0', credentials)}` });
  } else {
    const credentials = certificate ? grpc.credentials.createSsl(certificate) : grpc.credentials.createInsecure();
    const settings = { ...SETTINGS, ...(certificate && { 'grpc.ssl_target_name_override': 'localhost' }) };
    const client = new grpc.Client(`ipv4:${options.target}`, credentials, settings);
    const call = promisify(client.makeUnaryRequest).bind(client, '/bench/echo', raw, raw);
    await measure(() => call(BODY));
  }
}

void main();
