// Calls to all providers of a method. See types/rpc.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { checkOptions, count, text } = require('../call.js');
const { AspenError, errorClass } = require('../error.js');
const { outgoing } = require('../monitoring/interceptors.js');
const { invoke } = require('../base/operation.js');
const { replyReader } = require('../payload/payload.js');
const { encode, isStream } = require('./rpc.js');
const { callOptions } = require('./rpc_options.js');
const { isSignal } = require('../base/realm.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

/** @type {(reply: api.RpcReply, read: (data: Buffer, json: boolean) => unknown) => Promise<aspen.Reply>} */
async function toReply({ node, data, encoding, code, message, maybeApplied, retryable, applicationStatus }, read) {
  try {
    if (code === 0) return { node, value: await read(data, encoding === api.ENCODING_JSON), error: undefined };
    const applied = maybeApplied ? 'maybe' : 'no';
    throw new (errorClass(code))({ number: code, message, applied, retryable, revision: applicationStatus, text: '' });
  } catch (error) {
    if (!(error instanceof AspenError)) throw error;
    if (error.code === 'CANCELLED') throw Object.assign(error, { applied: 'maybe' });  // the whole call was
    return { node, value: undefined, error: /** @type {aspen.AspenError} */ (error) };
  }
}

/** @type {(owner: Owner, target: string, request: unknown, options?: aspen.CallAllOptions) => Promise<aspen.Reply[]>} */
async function callAll(owner, target, request, options) {
  if (isStream(request)) throw new TypeError('the request is a stream; callAll sends one value');
  if (isSignal(options)) throw new TypeError('pass the signal as an option: { signal }');
  const { need = 'all', returns, ...others } = checkOptions(options);
  const needed = need === 'all' ? 0 : count(need, "need, unless it is 'all',");
  const read = replyReader(returns);
  const { common, rest } = callOptions(others);
  const name = text(target, 'target');
  const replies = await invoke(api.rpcCallAll, owner.handle, common, name, ...encode(request), needed, 0, ...rest);
  const all = await Promise.all(replies.map((reply) => toReply(reply, read)));
  return replies[0]?.maybeIncomplete ? all.map((reply) => ({ ...reply, maybeIncomplete: true })) : all;
}

module.exports = { callAll: outgoing('call_all', callAll) };
