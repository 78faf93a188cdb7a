// Asks a server's own health service about its services.
'use strict';

const { RetryElsewhere } = require('../rpc/rpc_handler.js');
const { IF_SERVING } = require('./routes.js');

/** @import * as aspen from '../index.js' */

const VERDICT_MS = 200;
const NOT_SERVING = 2;

/**
 * Returns a wrapper for the handlers of `service`. They then decline a call that asks for a server that is serving, unless
 * this one is.
 * @param {string} service
 * @param {(request: Record<string, unknown>, call: aspen.CallContext) => Promise<any>} check
 * @returns {(handler: aspen.Handler) => aspen.Handler}
 */
function whileServing(service, check) {
  let until = 0;
  let isServing = true;
  /** @param {aspen.CallContext} call */
  async function requireServing(call) {
    if (performance.now() > until) {
      // It fails for a name that it does not know.
      const replies = await Promise.all([service, ''].map((name) => check({ service: name }, call).catch(() => undefined)));
      isServing = replies.every((reply) => reply?.status !== NOT_SERVING);
      until = performance.now() + VERDICT_MS;
    }
    if (!isServing) throw new RetryElsewhere(`the server of ${service} is not serving`);
  }
  return (handler) => (request, call) => (IF_SERVING in call.headers
    ? requireServing(call).then(() => handler(request, call))
    : handler(request, call));
}

module.exports = { whileServing };
