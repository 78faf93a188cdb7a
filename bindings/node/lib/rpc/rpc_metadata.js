// The headers and trailers of a reply, on the caller's side. See types/rpc.d.ts.
'use strict';

const { shareClasses } = require('../base/shared.js');

/** @import * as aspen from '../index.js' */
/** @typedef {Pick<aspen.ReplyMetadata, 'headers' | 'trailers'>} Received */

/** @implements {aspen.ReplyMetadata} */
class ReplyMetadata {
  /** @type {Received['headers']} */
  headers = {};
  /** @type {Received['trailers']} */
  trailers = {};
  #onHeaders;

  /** @param {() => void} [onHeaders] */
  constructor(onHeaders) {
    if (onHeaders !== undefined && typeof onHeaders !== 'function') throw new TypeError('onHeaders must be a function');
    this.#onHeaders = onHeaders;
  }

  // The methods are not declared: only calls use them.
  clear() {
    this.headers = {};
    this.trailers = {};
  }

  /** @param {Received} received */
  begin({ headers }) {
    this.headers = headers;
    this.#onHeaders?.();
  }

  /**
   * Takes a reply or an error. A local error, such as a cancellation, has no metadata and leaves what has arrived.
   * @param {Received} received
   */
  end({ headers, trailers }) {
    this.headers = { ...this.headers, ...headers };
    this.trailers = { ...this.trailers, ...trailers };
  }
}

shareClasses({ ReplyMetadata });

module.exports = { ReplyMetadata };
