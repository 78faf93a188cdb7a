// gRPC's metadata and statuses as aspen's headers and errors. The adapters of all languages share this mapping.
'use strict';

const { Code, ConnectError, appendHeaders } = require('@connectrpc/connect');
const { findTrailerError, setTrailerStatus } = require('@connectrpc/connect/protocol-grpc');
const { AspenError, RemoteError } = require('../error.js');
const { StatusError } = require('../rpc/rpc_handler.js');
const { IF_SERVING } = require('./routes.js');

/** @import * as aspen from '../index.js' */
/** @typedef {Readonly<Record<string, string>>} AspenHeaders */

const DETAILS = 'grpc-status-details-bin';
/** Of gRPC over HTTP/2. The error of a nested call has them in its metadata. */
const RESERVED = new Set([
  'content-type', 'te', 'grpc-status', 'grpc-message', 'grpc-timeout', 'grpc-encoding', 'grpc-accept-encoding',
]);
const HEADERS_MAX = 64;
const HEADER_BYTES_MAX = 16_384;
const BEYOND_LATIN1 = /[\u0100-\uffff]/;
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;

/** @type {Record<string, Code>} */
const CODES = {
  CANCELLED: Code.Canceled,
  DEADLINE_EXCEEDED: Code.DeadlineExceeded,
  PERMISSION_DENIED: Code.PermissionDenied,
  OVERLOADED: Code.ResourceExhausted,
  LIMIT_EXCEEDED: Code.ResourceExhausted,
  NOT_FOUND: Code.Unimplemented,
  BAD_REQUEST: Code.Internal,
  INVALID_ARGUMENT: Code.Internal,
  INTERNAL: Code.Internal,
  UNAVAILABLE: Code.Unavailable,
  CONNECTION_LOST: Code.Unavailable,
  SHUTDOWN: Code.Unavailable,
};

/**
 * `Headers` has joined repeated values with commas. Only binary ones can be told apart again.
 * @type {(key: string, value: string) => string}
 */
function toText(key, value) {
  if (!key.endsWith('-bin')) return value;
  const values = value.split(',').map((one) => one.trim());
  if (!values.every((one) => BASE64.test(one))) return value;  // Connect leaves it to the receiver
  return values.map((one) => Buffer.from(one, 'base64').toString('base64')).join('\n');
}

/** @type {(metadata: Headers) => AspenHeaders | undefined} undefined if there are none */
function toHeaders(metadata) {
  /** @type {Record<string, string> | undefined} */
  let headers;
  for (const [key, value] of metadata) {
    if (RESERVED.has(key)) continue;
    const all = (headers ??= /** @type {Record<string, string>} */ (Object.create(null)));
    all[key] = (key in all ? `${all[key]}\n` : '') + toText(key, value);  // set-cookie comes once for each value
  }
  return headers;
}

/** @type {Set<string>} */
const warned = new Set();

/**
 * Leaves out details that do not fit, so that the call keeps its status.
 * @type {(metadata: Headers, method: string) => AspenHeaders | undefined}
 */
function toTrailers(metadata, method) {
  const trailers = toHeaders(metadata);
  if (trailers?.[DETAILS] === undefined) return trailers;
  const entries = Object.entries(trailers);
  if (entries.length <= HEADERS_MAX && Buffer.byteLength(entries.flat().join('')) <= HEADER_BYTES_MAX) return trailers;
  if (!warned.has(method)) {
    warned.add(method);
    console.error('aspen: a reply of %s leaves out the details of its status: trailers hold at most 64 keys and 16 KiB', method);
  }
  return Object.fromEntries(entries.filter(([key]) => key !== DETAILS));
}

/** @type {(key: string, text: string) => string} */
function fromText(key, text) {
  if (key.endsWith('-bin')) return text.replace(/==?$/, '');  // without padding, as encodeBinaryHeader writes it
  // `Headers` holds only Latin-1, so other text arrives as its UTF-8 bytes, as over HTTP/2.
  return BEYOND_LATIN1.test(text) ? Buffer.from(text).toString('latin1') : text;
}

/** @type {(headers: AspenHeaders, metadata?: Headers) => Headers} */
function toMetadata(headers, metadata = new Headers()) {
  for (const [key, values] of Object.entries(headers)) {
    if (key === IF_SERVING) continue;
    for (const text of values.split('\n')) {
      try {
        metadata.append(key, fromText(key, text));
      } catch {
        // What `Headers` cannot hold is left out, so that the call keeps its status.
      }
    }
  }
  return metadata;
}

/** @type {(trailer: Headers, code: Code) => ConnectError | undefined} */
function detailedStatus(trailer, code) {
  try {
    const status = findTrailerError(trailer);
    return status?.code === code ? status : undefined;
  } catch {
    return undefined;  // the details are malformed
  }
}

/** @type {(code: number) => Code} */
const knownCode = (code) => (code >= Code.Canceled && code <= Code.Unauthenticated ? code : Code.Unknown);

/**
 * What a client throws for the failure of a call.
 * @type {(thrown: unknown) => ConnectError}
 */
function toConnectError(thrown) {
  if (!(thrown instanceof AspenError)) return ConnectError.from(thrown);
  const error = /** @type {aspen.RemoteError} */ (/** @type {unknown} */ (thrown));
  const hasStatus = thrown instanceof RemoteError && error.status !== 0;
  const code = hasStatus ? knownCode(error.status) : CODES[error.code] ?? Code.Unknown;
  const trailer = toMetadata(error.trailers);
  const detailed = trailer.has(DETAILS) ? detailedStatus(trailer, code) : undefined;  // its message is never cut
  const message = detailed?.rawMessage || (hasStatus ? error.remoteMessage : error.remoteMessage || error.message);
  const result = new ConnectError(message, code, appendHeaders(trailer, toMetadata(error.headers)), undefined, error);
  result.details = detailed?.details ?? [];
  return result;
}

/**
 * What a handler throws to fail its call. It adds the error's metadata and details to `trailer`.
 * @type {(thrown: unknown, trailer: Headers) => aspen.StatusError}
 */
function toStatusError(thrown, trailer) {
  if (!(thrown instanceof ConnectError)) return new StatusError(Code.Internal, 'internal error');  // as Connect hides it
  setTrailerStatus(trailer, thrown);
  if (thrown.details.length === 0) trailer.delete(DETAILS);  // copied metadata would describe another error
  return new StatusError(knownCode(thrown.code), thrown.rawMessage);
}

module.exports = { toConnectError, toHeaders, toMetadata, toStatusError, toTrailers };
