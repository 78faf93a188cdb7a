// Transports with a target, and health questions without one.
import assert from 'node:assert/strict';
import test from 'node:test';
import { setTimeout } from 'node:timers/promises';

import { create, createFileRegistry } from '@bufbuild/protobuf';
import { FieldDescriptorProto_Type as Type, FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt';
import { Code, createClient } from '@connectrpc/connect';
import { createTransport } from 'aspen/connect';
import { Echo, SHAPES, answering, ask, overAspen } from './connect_support.mjs';

const [SERVING, NOT_SERVING] = [1, 2];
const Health = createFileRegistry(create(FileDescriptorProtoSchema, {
  name: 'health.proto', package: 'grpc.health.v1', syntax: 'proto3',
  messageType: [
    { name: 'Request', field: [{ name: 'service', number: 1, type: Type.STRING }] },
    { name: 'Response', field: [{ name: 'status', number: 1, type: Type.INT32 }] },
  ],
  service: [{ name: 'Health', method: [{ name: 'Check', inputType: '.grpc.health.v1.Request', outputType: '.grpc.health.v1.Response' }] }],
}), () => undefined).getService('grpc.health.v1.Health');

test('a target that is not serving gets no call', async (t) => {
  let status = NOT_SERVING;
  const routes = (router) => {
    answering((text, { requestHeader }) => text + [...requestHeader.keys()])(router);
    router.service(Health, { check: () => ({ status }) });
  };
  const { node, client } = await overAspen(t, { routes }, { target: 'test.Echo' });
  const { methods } = (await node.services()).find(({ name }) => name === 'test.Echo');
  assert.ok(methods.includes('grpc-ready') && methods.includes('grpc-health-v1-Health-Check'));
  const waiting = createTransport(node, { target: 'test.Echo', waitForReady: true });
  for (const shape of SHAPES) {
    status = NOT_SERVING;
    await setTimeout(210);
    await assert.rejects(ask(client, shape, 'a'), { code: Code.Unavailable }, shape);
    assert.equal(await ask(createClient(Echo, createTransport(node)), shape, 'a'), 'a');
    assert.equal((await createClient(Health, waiting).check({})).status, NOT_SERVING);
    status = SERVING;
    assert.equal(await ask(createClient(Echo, waiting), shape, 'a'), 'a');
  }
});

test("another program's health is refused", async (t) => {
  const { node } = await overAspen(t, { routes: (router) => router.service(Health, { check: () => ({ status: SERVING }) }) });
  const transport = createTransport(node);
  assert.equal((await createClient(Health, transport).check({})).status, SERVING);
  await assert.rejects(ask(createClient(Echo, transport), 'unary', ''), { code: Code.Unavailable });
  await assert.rejects(createClient(Health, transport).check({}), { code: Code.FailedPrecondition });
  assert.throws(() => createTransport(node, { target: 'localhost:50051' }), /name a service/);
});
