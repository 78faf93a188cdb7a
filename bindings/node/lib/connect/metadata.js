// gRPC's metadata and statuses as aspen's headers and errors. The adapters of all languages share this mapping.
'use strict';

const { Code, ConnectError, appendHeaders } = require('@connectrpc/connect');
const { findTrailerError, setTrailerStatus } = require('@connectrpc/connect/protocol-grpc');
const { AspenError, RemoteError } = require('../error.js');
const { StatusError } = require('../rpc/rpc_handler.js');

/** @import * as aspen from '../index.js' */
/** @typedef {Readonly<Record<string, string>>} AspenHeaders */

const DETAILS = 'grpc-status-details-bin';
/** Of gRPC over HTTP/2. The error of a nested call has them in its metadata. */
const RESERVED = new Set([
  'content-type', 'te', 'grpc-status', 'grpc-message', 'grpc-timeout', 'grpc-encoding', 'grpc-accept-encoding',
]);
const KEY = /^[0-9a-z_.-]+$/;
const TEXT = /^[ -~]*$/;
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

/** @type {(key: string, problem: string) => ConnectError} */
const invalid = (key, problem) => new ConnectError(`the metadata ${JSON.stringify(key)} ${problem}`, Code.Internal);

/**
 * `Headers` has joined repeated values with commas. Only binary ones can be told apart again.
 * @type {(key: string, value: string) => string}
 */
function checkedValue(key, value) {
  if (!KEY.test(key)) throw invalid(key, 'has an invalid key; use letters, digits, "_", "." and "-"');
  if (!key.endsWith('-bin')) {
    if (TEXT.test(value)) return value;
    throw invalid(key, 'is not printable ASCII; use a key that ends with -bin, and encodeBinaryHeader');
  }
  const values = value.split(',').map((one) => one.trim());
  if (!values.every((one) => BASE64.test(one))) throw invalid(key, 'is not base64; use encodeBinaryHeader');
  return values.map((one) => Buffer.from(one, 'base64').toString('base64')).join('\n');
}

/** @type {(metadata: Headers) => AspenHeaders | undefined} undefined if there are none */
function toHeaders(metadata) {
  /** @type {Record<string, string> | undefined} */
  let headers;
  for (const [key, value] of metadata) {
    if (RESERVED.has(key)) continue;
    const all = (headers ??= /** @type {Record<string, string>} */ (Object.create(null)));
    all[key] = (key in all ? `${all[key]}\n` : '') + checkedValue(key, value);  // set-cookie comes once for each value
  }
  return headers;
}

/** @type {(headers: AspenHeaders, metadata?: Headers) => Headers} */
function toMetadata(headers, metadata = new Headers()) {
  for (const [key, values] of Object.entries(headers)) {
    try {
      // Without padding, as encodeBinaryHeader writes it.
      for (const value of values.split('\n')) metadata.append(key, key.endsWith('-bin') ? value.replace(/==?$/, '') : value);
    } catch {
      throw invalid(key, 'is not a valid header; send ASCII, or base64 under a key that ends with -bin');
    }
  }
  return metadata;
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
  const message = hasStatus ? error.remoteMessage : error.remoteMessage || error.message;
  const trailer = toMetadata(error.trailers);
  const result = new ConnectError(message, code, appendHeaders(trailer, toMetadata(error.headers)), undefined, error);
  if (trailer.has(DETAILS)) result.details = findTrailerError(trailer)?.details ?? [];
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

module.exports = { toConnectError, toHeaders, toMetadata, toStatusError };
