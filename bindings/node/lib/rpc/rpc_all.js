// Calls to all providers of a method. See types/rpc.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { checkOptions, count, text } = require('../call.js');
const { AspenError, errorClass } = require('../error.js');
const { outgoing } = require('../monitoring/interceptors.js');
const { replyReader } = require('../payload/payload.js');
const { encode, isStream } = require('./rpc.js');
const { callOptions, startCall } = require('./rpc_options.js');
const { isSignal } = require('../base/realm.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

/** @typedef {(data: Buffer, json: boolean) => unknown} Read */

/** @type {(reply: api.RpcReply, read: Read) => Promise<{ value: unknown, error: unknown }>} */
async function outcomeOf(reply, read) {
  const { data, encoding, code, maybeApplied, applicationStatus } = reply;
  try {
    if (code === 0) return { value: await read(data, encoding === api.ENCODING_JSON), error: undefined };
    const applied = maybeApplied ? 'maybe' : 'no';
    throw new (errorClass(code))({ ...reply, number: code, applied, revision: applicationStatus, text: '' });
  } catch (error) {
    if (!(error instanceof AspenError)) throw error;
    if (error.code === 'CANCELLED') throw Object.assign(error, { applied: 'maybe' });  // the whole call was
    return { value: undefined, error };
  }
}

/** @type {(reply: api.RpcReply, read: Read) => Promise<aspen.Reply>} */
async function toReply(reply, read) {
  const { node, maybeIncomplete, headers, trailers, remoteMessage } = reply;
  const shown = { node, ...await outcomeOf(reply, read), ...(maybeIncomplete && { maybeIncomplete }) };
  const hidden = { headers: { value: headers }, trailers: { value: trailers }, remoteMessage: { value: remoteMessage } };
  return /** @type {aspen.Reply} */ (Object.defineProperties(shown, hidden));
}

/** @type {(owner: Owner, target: string, request: unknown, options?: aspen.CallAllOptions) => Promise<aspen.Reply[]>} */
async function callAll(owner, target, request, options) {
  if (isStream(request)) throw new TypeError('the request is a stream; callAll sends one value');
  if (isSignal(options)) throw new TypeError('pass the signal as an option: { signal }');
  const { need = 'all', returns, ...others } = checkOptions(options);
  const needed = need === 'all' ? 0 : count(need, "need, unless it is 'all',");
  const read = replyReader(returns);
  const { common, rest, metadata } = callOptions(others);
  if (metadata) throw new TypeError('callAll does not take metadata; each reply has its headers and trailers');
  const name = text(target, 'target');
  const replies = await startCall(api.rpcCallAll, owner.handle, common, name, ...encode(request), needed, 0, ...rest);
  return Promise.all(replies.map((reply) => toReply(reply, read)));
}

module.exports = { callAll: outgoing('call_all', callAll) };
