// Which of Connect's options the adapter honours, ignores and refuses.
'use strict';

const { checkOptions } = require('../call.js');
const { limits } = require('../index.js');

const MESSAGES = ['interceptors', 'binaryOptions', 'readMaxBytes', 'writeMaxBytes'];
const IGNORED = [
  'acceptCompression', 'sendCompression', 'compressMinBytes', 'jsonOptions', 'requireConnectProtocolHeader',
  'pingIntervalMs', 'pingIdleConnection', 'pingTimeoutMs', 'idleConnectionTimeoutMs',
];

/** The only value that each of these can have. */
const FIXED = new Map([['useBinaryFormat', true], ['grpc', true], ['grpcWeb', false], ['connect', false]]);

const BY_TICKET = "the node's ticket authenticates and encrypts its connections; remove it, and restrict the ticket";
const NO_HTTP = 'aspen does not speak HTTP; remove it, or keep an HTTP server beside this one';
const REMEDIES = new Map([
  ['baseUrl', 'providers are found by the name of their service; remove it, or choose with provider, tags or where'],
  ['nodeOptions', BY_TICKET],
  ['sessionManager', BY_TICKET],
  ['useBinaryFormat', 'messages are binary; remove it'],
  ...['httpVersion', 'useHttpGet', 'fallback', 'requestPathPrefix', 'grpc', 'grpcWeb', 'connect']
    .map((name) => /** @type {const} */ ([name, NO_HTTP])),
]);

/** @type {(name: string, value: any) => void} */
function checkSizeLimit(name, value) {
  if (value >= 1 && value <= limits.rpcBodyBytes) return;
  throw new RangeError(`${name} is ${value}; it must be 1 to ${limits.rpcBodyBytes}, so send larger data as a stream`);
}

/**
 * Throws for an option that is neither common, ignored nor one of `names`. Returns those that have a value.
 * @type {<T extends object>(options: T | undefined, names: string[]) => Partial<T>}
 */
function acceptOptions(options, names) {
  const given = Object.entries(checkOptions(options)).filter(([, value]) => value !== undefined);
  const honoured = [...MESSAGES, ...names];
  for (const [name, value] of given) {
    if (name === 'readMaxBytes' || name === 'writeMaxBytes') checkSizeLimit(name, value);
    if (honoured.includes(name) || IGNORED.includes(name) || FIXED.get(name) === value) continue;
    const remedy = REMEDIES.get(name) ?? `the options here are ${honoured.join(', ')}`;
    throw new TypeError(`aspen/connect cannot honour the option ${JSON.stringify(name)}: ${remedy}`);
  }
  return /** @type {any} */ (Object.fromEntries(given));
}

module.exports = { acceptOptions };
