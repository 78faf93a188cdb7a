// Recognises protobuf's messages and types that the payload rule cannot use, without loading a protobuf library.
//
// The messages of protobuf-es, protobufjs and ts-proto are records of their fields, and travel like any other.
'use strict';

const { Mismatch } = require('./payload_errors.js');

/** @type {(value: any, ...names: string[]) => boolean} */
const hasFunctions = (value, ...names) => names.every((name) => typeof value?.[name] === 'function');

/**
 * A message of google-protobuf keeps its fields in a private array, without their names.
 * @param {object} value
 */
function refuseOpaqueMessage(value) {
  if (!hasFunctions(value, 'serializeBinary', 'toObject')) return;
  throw new Mismatch('a message of google-protobuf has no JSON form; send its serializeBinary() or toObject()');
}

/** @param {any} schema */
function refuseMessageType(schema) {
  const isType = (schema?.kind === 'message' && Array.isArray(schema.fields))
    || hasFunctions(schema, 'deserializeBinary')
    || hasFunctions(schema, 'fromBinary', 'fromJson')
    || hasFunctions(schema, 'encode', 'decode', 'fromObject')
    || hasFunctions(schema, 'encode', 'decode', 'fromPartial');
  if (!isType) return;
  throw new TypeError("a protobuf type is not a schema; send the message's binary form and declare 'bytes', or use aspen/connect");
}

module.exports = { refuseMessageType, refuseOpaqueMessage };
