// A gRPC method's names and messages, as an aspen call has them.
'use strict';

const { Code, ConnectError } = require('@connectrpc/connect');
const { createMethodSerializationLookup } = require('@connectrpc/connect/protocol');
const { limits } = require('../index.js');
const { isBytes } = require('../base/realm.js');

/** @import { DescMethod, Message } from '@bufbuild/protobuf' */
/** @import { Serialization } from '@connectrpc/connect/protocol' */
/** @import { ServerOptions } from './index.js' */
/** @typedef {{ serialize: (message: Message) => Uint8Array, parse: (body: unknown) => Message }} Codec */
/** @typedef {{ target: string, url: string, input: Codec, output: Codec }} Wire */

/** @type {(serialization: Serialization<Message>) => Codec} */
const codecOf = ({ serialize, parse }) => ({
  serialize,
  parse(body) {
    if (!isBytes(body)) throw new ConnectError('the message is JSON; send its binary form as bytes', Code.Internal);
    // Not a Buffer, because the message's bytes fields are views of the same class.
    return parse(new Uint8Array(body.buffer, body.byteOffset, body.byteLength));
  },
});

/** @type {(method: DescMethod, options: Pick<ServerOptions, 'binaryOptions' | 'readMaxBytes' | 'writeMaxBytes'>) => Wire} */
function wireOf(method, { binaryOptions, readMaxBytes = limits.rpcBodyBytes, writeMaxBytes = limits.rpcBodyBytes }) {
  const lookup = createMethodSerializationLookup(method, binaryOptions, undefined, { readMaxBytes, writeMaxBytes });
  return {
    target: `${method.parent.typeName}.${method.name}`,
    url: `aspen://mesh/${method.parent.typeName}/${method.name}`,
    input: codecOf(lookup.getI(true)),
    output: codecOf(lookup.getO(true)),
  };
}

/** @type {<T>(messages: AsyncIterable<T>, what: string) => Promise<T>} */
async function onlyMessage(messages, what) {
  const found = [];
  for await (const message of messages) {
    if (found.push(message) > 1) break;
  }
  if (found.length === 1) return found[0];
  throw new ConnectError(`the ${what} must be one message, but has ${found.length > 1 ? 'more' : 'none'}`, Code.Unimplemented);
}

module.exports = { onlyMessage, wireOf };
