// Publish and subscribe. See types/channel.d.ts.
'use strict';

const api = require('./api_gen.js');
const { bytes, text } = require('./call.js');
const { invoke } = require('./operation.js');
const { Reader } = require('./reader.js');

/** @import { Bytes, CallOptions, Message, Subscription } from './index.js' */
/** @import { Owner } from './operation.js' */

const PACED_BATCH = 0;  // the engine sizes batches to the reader's pace

/** @type {(owner: Owner, channel: string, data: Bytes, options?: CallOptions) => Promise<void>} */
async function publish(owner, channel, data, options) {
  await invoke(api.channelPublish, owner.handle, options, text(channel, 'channel'), bytes(data, 'a message'));
}

/** @type {(owner: Owner, channel: string, messages: Iterable<Bytes>, options?: CallOptions) => Promise<void>} */
async function publishMany(owner, channel, messages, options) {
  if (typeof messages === 'string' || ArrayBuffer.isView(messages) || !messages?.[Symbol.iterator]) {
    throw new TypeError('messages must be an array or another iterable; publish() sends a single message');
  }
  const list = Array.from(messages, (data) => bytes(data, 'a message'));
  await invoke(api.channelPublishMany, owner.handle, options, text(channel, 'channel'), list);
}

/** @type {(owner: Owner, options?: CallOptions) => Promise<void>} */
async function flush(owner, options) {
  await invoke(api.channelFlush, owner.handle, options);
}

/** @type {(message: api.ChannelMessage) => Message} */
function toMessage({ channel, data, publisher, sequence, missed }) {
  return { channel, data, publisher, sequence, missed: Number(missed) };
}

/** @type {(owner: Owner, pattern: string, options?: CallOptions) => Promise<Subscription>} */
async function subscribe(owner, pattern, options) {
  const subscription = await invoke(api.channelSubscribe, owner.handle, options, text(pattern, 'pattern'));
  return new Reader(
    owner,
    async (read) => (await invoke(api.subscriptionNext, subscription, read, PACED_BATCH)).map(toMessage),
    () => api.subscriptionClose(subscription),
    options?.signal);
}

module.exports = { flush, publish, publishMany, subscribe };
