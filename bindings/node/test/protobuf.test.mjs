// Protobuf's messages and types under the payload rule.
import assert from 'node:assert/strict';
import test from 'node:test';

import { create, equals } from '@bufbuild/protobuf';
import { BytesValueSchema, TimestampSchema, ValueSchema } from '@bufbuild/protobuf/wkt';
import * as aspen from 'aspen';
import wrappers from 'google-protobuf/google/protobuf/wrappers_pb.js';
import { embedded } from './help.mjs';

test('a message of protobuf-es travels with all its fields', () => {
  const list = create(ValueSchema, { kind: { case: 'listValue', value: { values: [{ kind: { case: 'stringValue', value: 'a' } }] } } });
  for (const [schema, message] of [[ValueSchema, list], [TimestampSchema, create(TimestampSchema, { seconds: 2n ** 60n + 1n })]]) {
    assert.ok(equals(schema, aspen.decode(aspen.encode({ message })).message, message));
  }
  const bytes = create(BytesValueSchema, { value: Uint8Array.of(0, 255) });
  assert.deepEqual(aspen.decode(aspen.encode(bytes), { value: 'bytes' }), { value: Buffer.of(0, 255) });
});

test('a message without field names, and a type as a schema, are refused with the remedy', async (t) => {
  const node = await embedded(t);
  const message = new wrappers.StringValue().setValue('a');
  await assert.rejects(node.call('s.m', message), /serializeBinary/);
  assert.throws(() => aspen.encode({ items: [message] }), /"items\[0\]".*serializeBinary/);
  for (const schema of [TimestampSchema, { at: [TimestampSchema] }, wrappers.StringValue]) {
    assert.throws(() => aspen.typed(schema, () => {}), /aspen\/connect/);
    await assert.rejects(node.call('s.m', null, { returns: schema }), /aspen\/connect/);
  }
});
