// Publish and subscribe. See types/channel.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { bytes, newTag, run, text } = require('../call.js');
const { outgoing } = require('../monitoring/interceptors.js');
const { messageBatches } = require('./message_batches.js');
const native = /** @type {{ publish: NativePublish }} */ (require('../native.js'));
const { headerList, invoke, knownOptions, tagList } = require('../base/operation.js');
const { Reader } = require('../base/reader.js');

/** @import { Bytes, CallOptions, ChannelPolicy, FlushOptions, Message, PublishOptions } from '../index.js' */
/** @import { PublishReport, SubscribeOptions, SubscriptionLimits } from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

/**
 * Returns no promise if the message is queued already.
 * @typedef {(node: api.NodeHandle, tag: number, timeoutNs: number, channel: string, data: Uint8Array) =>
 *   Promise<void> | undefined} NativePublish
 */

const NAME_LENGTH_MAX = 255;  // that native.publish takes
let checkedChannel = '';  // the last one that it took

// By their numbers in aspen.h.
const DELIVERIES = /** @type {const} */ ([undefined, 'lossy', 'ordered', 'reliable']);
const OVERFLOWS = /** @type {const} */ ([undefined, 'block', 'drop_oldest', 'drop_newest', 'disconnect']);
const VISIBILITIES = /** @type {const} */ (['global', 'subnet_local', 'parent_visible', 'exported']);
const KINDS = /** @type {const} */ (['live', 'retained', 'snapshot', 'redelivered']);

const LIMITS = ['delivery', 'overflow', 'queueBytes', 'queueMessages'];

/** @type {(options: CallOptions) => CallOptions} */
const callOptions = ({ timeoutMs, signal }) => ({ timeoutMs, signal });

/** @type {(what: string, value: unknown, choices: readonly unknown[]) => number} */
function choice(what, value, choices) {
  if (!choices.includes(value)) throw new TypeError(`${what} must be one of ${choices.filter(Boolean).join(', ')}`);
  return choices.indexOf(value);
}

/** @type {(what: string, value?: number, max?: number) => number} */
function whole(what, value = 0, max = 2 ** 32 - 1) {
  if (Number.isInteger(value) && value >= 0 && value <= max) return value;
  throw new RangeError(`${what} must be a whole number from 0 to ${max}`);
}

/** @type {(options: SubscriptionLimits) => [number, number, number, number]} */
function limits({ delivery, overflow, queueBytes, queueMessages }) {
  return [choice('delivery', delivery, DELIVERIES), choice('overflow', overflow, OVERFLOWS),
    whole('queueBytes', queueBytes), whole('queueMessages', queueMessages)];
}

/** @type {(options?: PublishOptions) => [CallOptions, readonly string[], boolean]} */
function publishOptions(options) {
  const { headers, wait = true, ...call } = knownOptions(options, 'headers', 'wait');
  return [call, headerList(headers), !wait];
}

/** @type {<T>(items: Iterable<T>, convert: (item: T) => Uint8Array) => Uint8Array[]} */
function messageList(items, convert) {
  if (typeof items === 'string' || ArrayBuffer.isView(items) || !items?.[Symbol.iterator]) {
    throw new TypeError('messages must be an array or another iterable; publish() and send() take a single message');
  }
  return Array.from(items, (item) => convert(item));
}

/** @type {(owner: Owner, channel: string, data: Bytes, options?: PublishOptions) => Promise<void>} */
async function publish(owner, channel, data, options) {
  if (options === undefined && channel === checkedChannel) {
    const pending = native.publish(owner.handle, newTag(), 0, channel, bytes(data, 'a message'));
    if (pending !== undefined) await run(() => pending, undefined);
    return;
  }
  const [call, headers, noWait] = publishOptions(options);
  const message = /** @type {const} */ ([text(channel, 'channel'), bytes(data, 'a message')]);
  if (headers.length > 0 || noWait || channel.length > NAME_LENGTH_MAX) {
    await invoke(api.channelPublish, owner.handle, call, ...message, headers, noWait);
  } else {
    checkedChannel = channel;
    await invoke(async (node, tag, timeoutNs) => native.publish(node, tag, timeoutNs, ...message), owner.handle, call);
  }
}

/** @type {(owner: Owner, channel: string, messages: Iterable<Bytes>, options?: PublishOptions) => Promise<void>} */
async function publishMany(owner, channel, messages, options) {
  const [call, ...rest] = publishOptions(options);
  const list = messageList(messages, (data) => bytes(data, 'a message'));
  await invoke(api.channelPublishMany, owner.handle, call, text(channel, 'channel'), list, ...rest);
}

/** @type {(owner: Owner, channel: string, data: Bytes, options?: PublishOptions) => Promise<PublishReport>} */
async function publishReport(owner, channel, data, options) {
  const [call, ...rest] = publishOptions(options);
  const { refused, reasons, ...counts } = await invoke(
    api.channelPublishReport, owner.handle, call, text(channel, 'channel'), bytes(data, 'a message'), ...rest);
  return { ...counts, refused: refused.map((node, i) => ({ node, reason: reasons[i] })) };
}

/** @type {(owner: Owner, options?: FlushOptions) => Promise<void>} */
async function flush(owner, options) {
  const { handled, emptyGroups = '', ...call } = knownOptions(options, 'handled', 'emptyGroups');
  await invoke(api.channelFlush, owner.handle, call, Boolean(handled), text(emptyGroups, 'emptyGroups'));
}

/** @type {(message: api.ChannelMessage) => Message} */
function toMessage({ channel, data, publisher, session, sequence, missed, kind, headers, cause }) {
  const lost = missed === 0n ? 0 : Number(missed);  // the conversion is slow
  return { channel, data, publisher, session, sequence, missed: lost, kind: KINDS[kind], headers, cause };
}

/** @type {(message: Message) => import('../monitoring/interceptors.js').Details} */
function messageDetails(message) {
  if (typeof message?.channel !== 'string') throw new TypeError('message must come from a subscription or a queue');
  return { kind: 'subscriber', name: message.channel, peer: message.publisher };
}

/** @type {(record: object) => any} */
function withNumbers(record) {
  return Object.fromEntries(
    Object.entries(record).map(([name, value]) => [name, typeof value === 'bigint' ? Number(value) : value]));
}

/** @extends {Reader<Message>} */
class Subscription extends Reader {
  #handle;

  /**
   * @param {Owner} owner
   * @param {api.SubscriptionHandle} handle
   * @param {typeof toMessage} convert
   * @param {SubscribeOptions} options
   */
  constructor(owner, handle, convert, { group, overflow, queueBytes, queueMessages, signal }) {
    const limited = Boolean(group || overflow || queueBytes || queueMessages);
    super(owner, messageBatches(handle, convert, limited), () => api.subscriptionClose(handle), signal);
    this.#handle = handle;
  }

  /** @param {CallOptions} [options] */
  async ack(options) {
    await invoke(api.subscriptionAck, this.#handle, options);
  }

  /** @param {CallOptions & { giveUp?: boolean }} [options] */
  async nack(options) {
    const { giveUp, ...call } = knownOptions(options, 'giveUp');
    await invoke(api.subscriptionNack, this.#handle, call, Boolean(giveUp));
  }

  /** @param {CallOptions} [options] */
  async drain(options) {
    await invoke(api.subscriptionDrain, this.#handle, options);
  }

  /** @param {CallOptions} [options] */
  async statistics(options) {
    return withNumbers(await invoke(api.subscriptionStatistics, this.#handle, options));
  }
}

/**
 * @param {Owner} owner
 * @param {string} pattern
 * @param {SubscribeOptions} [options]
 * @param {typeof toMessage} [toTyped] makes it a consumer
 */
async function subscribe(owner, pattern, options, toTyped) {
  const given = knownOptions(options, 'group', ...LIMITS, 'publisher', 'publisherTags', 'retained', 'attemptsMax');
  const handle = await invoke(
    api.channelSubscribe, owner.handle, callOptions(given), text(pattern, 'pattern'), text(given.group ?? '', 'group'),
    ...limits(given), text(given.publisher ?? '', 'publisher'), tagList(given.publisherTags),
    given.retained === false, toTyped !== undefined, whole('attemptsMax', given.attemptsMax));
  return new Subscription(owner, handle, toTyped ?? toMessage, given);
}

/** @type {(owner: Owner, pattern: string, options?: ChannelPolicy & CallOptions) => Promise<void>} */
async function setPolicy(owner, pattern, options) {
  const given = knownOptions(
    options, 'publishPermission', 'publishTags', 'subscribePermission', 'subscribeTags', ...LIMITS, 'retain',
    'publishWhere', 'subscribeWhere', 'visibility', 'exportTo');
  await invoke(
    api.channelPolicySet, owner.handle, callOptions(given), text(pattern, 'pattern'),
    text(given.publishPermission ?? '', 'publishPermission'), tagList(given.publishTags),
    text(given.subscribePermission ?? '', 'subscribePermission'), tagList(given.subscribeTags),
    ...limits(given), whole('retain', given.retain),
    text(given.publishWhere ?? '', 'publishWhere'), text(given.subscribeWhere ?? '', 'subscribeWhere'),
    choice('visibility', given.visibility ?? 'global', VISIBILITIES), tagList(given.exportTo));
}

/** @type {(owner: Owner, pattern: string, options?: CallOptions) => Promise<void>} */
async function removePolicy(owner, pattern, options) {
  await invoke(api.channelPolicyRemove, owner.handle, options, text(pattern, 'pattern'));
}

/** @type {(owner: Owner, options?: CallOptions) => Promise<ChannelPolicy[]>} */
async function policies(owner, options) {
  const all = await invoke(api.channelPolicies, owner.handle, options);
  return all.map((one) => ({
    ...one,
    delivery: DELIVERIES[one.delivery],
    overflow: OVERFLOWS[one.overflow],
    visibility: VISIBILITIES[one.visibility],
  }));
}

module.exports = {
  callOptions, choice, flush, messageDetails, messageList, policies, publishOptions, removePolicy, setPolicy, subscribe,
  toMessage, whole, withNumbers,
  publish: outgoing('publish', publish),
  publishMany: outgoing('publish', publishMany, true),
  publishReport: outgoing('publish', publishReport),
};
