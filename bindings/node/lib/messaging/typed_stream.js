// Producers and consumers of typed values. See types/typed_stream.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { text } = require('../call.js');
const channels = require('./channel.js');
const { sending } = require('../monitoring/interceptors.js');
const { parse } = require('../payload/json_reader.js');
const { toJson } = require('../payload/json_writer.js');
const { invoke, knownOptions, tagList } = require('../base/operation.js');
const { Mismatch, decodeError } = require('../payload/payload_errors.js');
const { decoder } = require('../payload/schema.js');
const { retain, stopRetaining } = require('../base/retained.js');

/** @import { ProduceOptions, Producer, Schema, SubscribeOptions } from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

/** @type {(value: unknown, check?: (value: unknown) => unknown) => Buffer} */
function encode(value, check) {
  const data = Buffer.from(toJson(value));
  check?.(parse(data));
  return data;
}

/** @type {(owner: Owner, name: string, schema: Schema, options?: ProduceOptions) => Promise<Producer<unknown>>} */
async function produce(owner, name, schema, options) {
  const check = decoder(schema);
  const given = knownOptions(options, 'encoding', 'to', 'consumerTags', 'consumersMax', 'bytesPerSecond');
  const handle = await invoke(
    api.channelProduce, owner.handle, channels.callOptions(given), text(name, 'name'),
    channels.choice('encoding', given.encoding, ['cbor', 'json', undefined]) === 0, text(given.to ?? '', 'to'),
    tagList(given.consumerTags), channels.whole('consumersMax', given.consumersMax),
    BigInt(channels.whole('bytesPerSecond', given.bytesPerSecond, Number.MAX_SAFE_INTEGER)));

  /** @type {Producer<unknown>['sendMany']} */
  async function sendMany(values, publishing) {
    await sending(owner, { kind: 'publish', name, batch: values }, publishing, (final) => {
      const [call, ...rest] = channels.publishOptions(final);
      const list = channels.messageList(values, (value) => encode(value, check));
      return invoke(api.producerSend, handle, call, list, ...rest);
    });
  }
  // Referring to the owner also keeps the garbage collector from closing the node.
  function close() {
    if (!owner.closed) api.producerClose(handle);
    stopRetaining(owner, handle);
  }
  return {
    send: (value, publishing) => sendMany([value], publishing),
    sendMany,
    async setSnapshot(state, call) {
      await invoke(api.producerSnapshot, handle, call, encode(state));
      retain(owner, handle);  // later consumers get the snapshot
    },
    async consumers(call) {
      return (await invoke(api.producerConsumers, handle, call, 0)).map(channels.withNumbers);
    },
    async waitForConsumers(count, call) {
      await invoke(api.producerConsumers, handle, call, channels.whole('count', count ?? 1));
    },
    close,
    [Symbol.dispose]: close,
  };
}

/** @type {(owner: Owner, pattern: string, schema: Schema, options?: SubscribeOptions) => Promise<unknown>} */
async function consume(owner, pattern, schema, options) {
  const decode = decoder(schema);
  return channels.subscribe(owner, pattern, options, (message) => {
    function parsed() {
      if (message.error) throw decodeError(new Mismatch(message.error.replace('the value: ', '')));
      return parse(message.data);
    }
    /** @type {unknown} */
    let value;
    return {
      ...channels.toMessage(message),
      get value() {
        return (value ??= decode(parsed()));
      },
      decode: (/** @type {Schema} */ other) => decoder(other)(parsed()),
    };
  });
}

module.exports = { consume, produce };
