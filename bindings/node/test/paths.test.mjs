import assert from 'node:assert/strict';
import dgram from 'node:dgram';
import { once } from 'node:events';
import test from 'node:test';

import * as aspen from 'aspen';
import { closing, directory, rejects } from './help.mjs';
import { client } from './peers.mjs';

test('nodes that cannot dial each other use the relay', async (t) => {
  const relay = closing(t, await aspen.found({ dir: directory(t), listen: '127.0.0.1:0', relay: true }));
  const mute = dgram.createSocket('udp4').bind(0, '127.0.0.1').unref();
  await once(mute, 'listening');
  const hidden = { advertise: `127.0.0.1:${mute.address().port}`, nat: 'off' };
  const a = await client(t, await relay.ticket(), hidden);
  const b = await client(t, await relay.ticket(), hidden);

  const { roundTripMs, ...ping } = await a.mesh.ping(b.id);
  assert.ok(roundTripMs > 0);
  assert.deepEqual(ping, { node: b.id, path: 'relayed', address: undefined, relays: [relay.id] });
  assert.equal((await a.mesh.ping(relay.id)).address, relay.address);
  const status = await a.mesh.nat();
  assert.deepEqual([status.nat, status.relays, status.relayedConnections], ['open', [relay.id], 1]);
  await rejects(a.mesh.ping('nobody'), { code: 'INVALID_ARGUMENT' });
  await assert.rejects(a.mesh.ping(7), /must be a string/);
});

test('a member that UDP does not reach is reached over TCP', async (t) => {
  const mute = dgram.createSocket('udp4').bind(0, '127.0.0.1').unref();
  await once(mute, 'listening');
  const [listen, advertise] = ['127.0.0.1:0', `127.0.0.1:${mute.address().port}`];
  const member = closing(t, await aspen.found({ dir: directory(t), listen, advertise, listenTcp: listen }));
  const advertiseTcp = `wss://${advertise}/aspen`;
  const node = await client(t, await member.ticket(), { listenTcp: listen, advertiseTcp });

  const peers = new Map((await node.mesh.peers()).map((peer) => [peer.id, peer]));
  assert.ok(peers.get(node.id).addresses.includes(advertiseTcp));
  assert.match(peers.get(member.id).path, /^(tcp|direct)$/); // hole punching finds the real port
});
