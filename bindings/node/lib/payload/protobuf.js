// Recognises protobuf's messages and types that the payload rule cannot use, without loading a protobuf library.
//
// The messages of protobuf-es, protobufjs and ts-proto are records of their fields, and travel like any other.
'use strict';

const { Rules, environmentRelease } = require('../base/defaults.js');
const { Mismatch } = require('./payload_errors.js');

/** @type {Rules | undefined} of the first node that checks messages, or else of the last one; encoding needs no node */
let ofNodes;

/** @param {string | undefined} release of a node that has opened */
function noteRelease(release) {
  if (ofNodes?.get('protobufJson') !== 'checked') ofNodes = new Rules('a payload', {}, release);
}

/** @type {(value: any, ...names: string[]) => boolean} */
const hasFunctions = (value, ...names) => names.every((name) => typeof value?.[name] === 'function');

/**
 * A message of google-protobuf keeps its fields in a private array, without their names.
 * @param {object} value
 */
function refuseOpaqueMessage(value) {
  if (!hasFunctions(value, 'serializeBinary', 'toObject')) return;
  const rules = ofNodes ?? new Rules('a payload', {}, environmentRelease());
  if (rules.get('protobufJson') === 'plain') return;
  rules.conflict('protobufJson', 'a message of google-protobuf is refused', '0.3');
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

module.exports = { noteRelease, refuseMessageType, refuseOpaqueMessage };
