// State machines of the program's own, replicated by groups.
import assert from 'node:assert/strict';
import path from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

import * as aspen from 'aspen';
import { closing, directory, embedded, network, program, rejects, until } from './help.mjs';

const id = 7n;

class Sum {
  sum = 0;
  commands = [];

  apply(command) {
    const last = this.commands.at(-1);
    if (last) assert.ok(command.index > last.index && command.timeUnixNs >= last.timeUnixNs);
    this.commands.push(command);
    if (!/^-?\d+$/.test(command.data)) throw new Error(`${command.data} is no number`);
    this.sum += Number(command.data);
    return String(this.sum);
  }

  query(question) {
    return `${question}${this.sum}`;
  }

  save() {
    return String(this.sum);
  }

  load(state) {
    this.sum = Number(state);
  }
}

const text = async (reply) => (await reply).toString();

test('a client joins a group by name and key', { timeout: 120_000 }, async (t) => {
  const { nodes, ticket } = await network(t, 1);
  const client = closing(t, await aspen.connect(ticket, { keyFile: path.join(directory(t), 'key') }));
  const key = 'k'.repeat(16);
  const first = await nodes[0].openGroup('sum', new Sum(), { key, found: true });
  await rejects(client.openGroup('sum', new Sum(), { key: 'x'.repeat(16) }), { code: 'PERMISSION_DENIED' });
  const second = await client.openGroup('sum', new Sum(), { key });
  assert.equal(await text(first.propose('5')), '5');
  assert.equal(await text(second.propose('2')), '7');
});

test('three nodes keep a sum', { timeout: 120_000 }, async (t) => {
  const { nodes, ticket } = await network(t, 3);
  const groups = [];
  for (const node of nodes) groups.push(await node.openGroup(id, new Sum(), { found: node === nodes[0] }));
  assert.equal(await text(groups[1].propose('5')), '5');
  assert.equal(await text(groups[2].propose(Buffer.from('7'))), '12');
  for (const group of groups) assert.equal(await text(group.query('it is ')), 'it is 12');
  for (const group of groups) {
    await rejects(group.propose('x'), { code: 'INVALID_ARGUMENT', applied: 'no', message: 'x is no number' });
  }
  const large = Buffer.alloc(aspen.limits.valueBytes + 1);
  await rejects(groups[0].propose(large), { code: 'LIMIT_EXCEEDED' });
  await rejects(groups[0].query(large), { code: 'LIMIT_EXCEEDED' });
  const [status] = (await nodes[0].status()).groups;
  assert.deepEqual([status.id, status.voters.length], [id, 3]);

  await rejects(nodes[0].openGroup(id, new Sum()), { code: 'ALREADY_EXISTS' });
  assert.equal(await text(groups[0].query('')), '12');
  const client = closing(t, await aspen.connect(ticket));
  await rejects(client.openGroup(id, new Sum()), { code: 'UNSUPPORTED' });

  await groups[2].leave();
  await rejects(groups[2].propose('1'), { code: 'NOT_FOUND', applied: 'no' });
  await rejects(groups[2].leave(), { code: 'NOT_FOUND' });
  assert.equal(await text(groups[1].propose('1')), '13');
  await groups[1].close();
  await groups[1].close();
  await rejects(groups[1].propose('1'), { code: 'NOT_FOUND' });
  const again = await nodes[1].openGroup(id, new Sum());
  await groups[1].close();  // which closes nothing that was opened since
  assert.equal(await text(again.query('')), '13');
});

test('the state comes back when all nodes are started again', { timeout: 120_000 }, async (t) => {
  const dir = directory(t);
  const listen = '127.0.0.1:0';
  const founder = closing(t, await aspen.found({ dir: path.join(dir, '0'), listen }));
  const ticket = await founder.ticket();
  const second = closing(t, await aspen.join({ dir: path.join(dir, '1'), listen, ticket }));
  await founder.openGroup(id, new Sum(), { found: true });
  const group = await second.openGroup(id, new Sum());
  for (let i = 1; i <= 10; ++i) await group.propose(String(i));
  const addresses = [founder.address, second.address];
  await Promise.all([founder.close(), second.close()]);
  const nodes = await Promise.all(addresses.map((address, i) =>
    aspen.join({ dir: path.join(dir, String(i)), listen: address, ticket })));
  nodes.forEach((node) => closing(t, node));
  const groups = await Promise.all(nodes.map((node) => node.openGroup(id, new Sum())));
  for (const each of groups) assert.equal(await text(each.query('')), '55');
  assert.equal(await text(groups[0].propose('1')), '56');
});

test('a state that was saved is loaded', { timeout: 120_000 }, async (t) => {
  const node = await embedded(t);
  class Size {
    loaded = [];
    applied = 0;
    size = 0;
    apply({ data }) {
      ++this.applied;
      this.size += data.length;
    }
    query() { return String(this.size); }
    save() { return String(this.size); }
    load(state) {
      this.loaded.push(String(state));
      this.size = Number(state);
    }
  }
  const large = Buffer.alloc(aspen.limits.valueBytes);
  let size = 0;
  let machine = new Size();
  let group = await node.openGroup(id, machine, { found: true });
  // A log of so much is compacted; that is how a state comes to be saved.
  await until(async () => {
    for (let i = 0; i < 5; ++i, size += large.length) await group.propose(large);
    await group.close();
    machine = new Size();
    group = await node.openGroup(id, machine);
    assert.equal(await text(group.query('')), String(size));
    return machine.loaded.length > 0;
  }, 'a state to be loaded', 100_000);
  assert.deepEqual(machine.loaded, [String(size - machine.applied * large.length)]);
});

test('async methods run one after the other', async (t) => {
  const node = await embedded(t);
  const log = [];
  const slowly = async (name) => {
    log.push(name);
    await sleep(2);
    log.push(name);
    return name;
  };
  const machine = {
    apply: ({ data }) => slowly(String(data)), query: (question) => slowly(String(question)), save() {}, load() {},
  };
  const group = await node.openGroup(id, machine, { found: true });
  const names = Array.from({ length: 20 }, (_, i) => `${i}`);
  const replies = names.map((name, i) => text(i % 3 === 2 ? group.query(name) : group.propose(name)));
  assert.deepEqual(await Promise.all(replies), names);
  assert.equal(log.length, 40);
  for (let i = 0; i < log.length; i += 2) assert.equal(log[i], log[i + 1]);
});

test('what a machine answers', async (t) => {
  const node = await embedded(t);
  const answers = {
    nothing: () => {},
    bytes: () => new Uint8Array([0, 255]),
    number: () => 5,
    text: () => { throw 'thrown text'; },
    late: async () => { throw new TypeError('thrown late'); },
    bare: () => Promise.reject(),
    large: () => Buffer.alloc(aspen.limits.valueBytes + 1),
  };
  const answer = (data) => answers[data]();
  const machine = { apply: ({ data }) => answer(data), query: answer, save() {}, load() {} };
  const group = await node.openGroup(id, machine, { found: true });
  assert.deepEqual(await group.propose('nothing'), Buffer.alloc(0));
  for (const call of [group.propose.bind(group), group.query.bind(group)]) {
    assert.deepEqual(await call('bytes'), Buffer.from([0, 255]));
    const refused = (message) => ({ code: 'INVALID_ARGUMENT', message });
    await rejects(call('text'), refused('thrown text'));
    await rejects(call('late'), refused('thrown late'));
    await rejects(call('bare'), refused('undefined'));
    await rejects(call('large'), { code: 'LIMIT_EXCEEDED' });
  }
  await rejects(group.query('nothing'), { code: 'INVALID_ARGUMENT' });
  await rejects(group.query('number'), { code: 'INVALID_ARGUMENT', message: /must be a string, a Buffer/ });
  await rejects(group.propose('number'), { code: 'INTERNAL', applied: 'maybe', message: /no answer/ });
});

test('a group that cannot be opened', { timeout: 60_000 }, async (t) => {
  const { nodes: [node] } = await network(t, 1);
  const machine = new Sum();
  await rejects(node.openGroup(id, machine, { timeoutMs: 300 }), { code: 'DEADLINE_EXCEEDED' });
  await rejects(node.openGroup(id, machine, { found: true }), { code: 'INVALID_ARGUMENT', message: /another/ });
  for (const wrong of [0n, 1n, 2n ** 62n]) {
    await rejects(node.openGroup(wrong, new Sum(), { found: true }), { code: 'INVALID_ARGUMENT' });
  }
  for (const wrong of [undefined, 7, '7']) await assert.rejects(node.openGroup(wrong, new Sum()), TypeError);
  for (const wrong of [undefined, null, {}, Sum]) await assert.rejects(node.openGroup(id, wrong), TypeError);
  const group = await node.openGroup(id, new Sum(), { found: true });
  assert.equal(await text(group.propose('1')), '1');
  await assert.rejects(group.propose(1), TypeError);
  await assert.rejects(group.query(), TypeError);
  await node.close();
  await rejects(group.propose('1'), { code: 'SHUTDOWN' });
  await rejects(node.openGroup(id, new Sum()), { code: 'SHUTDOWN' });
  await group.close();
});

test('closing waits for what a machine is doing, and nothing follows', { timeout: 60_000 }, async (t) => {
  const node = await embedded(t);
  for (const [i, close] of [(group) => group.close(), (group) => group.leave(), () => node.close()].entries()) {
    const log = [];
    let begun;
    const begins = new Promise((resolve) => { begun = resolve; });
    const machine = new Sum();
    machine.apply = async ({ data }) => {
      begun();
      log.push(`begin ${data}`);
      await sleep(100);
      log.push(`end ${data}`);
    };
    const group = await node.openGroup(BigInt(i + 2), machine, { found: true });
    const calls = Promise.allSettled([group.propose('a'), group.propose('b')]);
    await begins;
    await close(group);
    // What was committed may be carried out yet, for the state that is saved; no command is left in its midst.
    const entries = log.length;
    assert.deepEqual(log, ['begin a', 'end a', 'begin b', 'end b'].slice(0, entries));
    assert.equal(entries % 2, 0);
    for (const { reason } of await calls) assert.equal(reason?.code, 'SHUTDOWN');
    await sleep(50);
    assert.equal(log.length, entries);
  }
});

test('closing does not wait longer than it may', async (t) => {
  const node = await embedded(t);
  const machine = new Sum();
  let finish;
  const finished = new Promise((resolve) => { finish = resolve; });
  const begins = new Promise((resolve) => {
    machine.apply = () => {
      resolve();
      return finished;
    };
  });
  const group = await node.openGroup(2n, machine, { found: true });
  const proposed = group.propose('a').catch(() => {});
  await begins;
  await rejects(group.close({ timeoutMs: 200 }), { code: 'DEADLINE_EXCEEDED' });
  finish('');
  await proposed;
  await group.close();
});

test('a process ends although a group is open, and after one that could not be', async (t) => {
  const result = await program(`
    import { open } from 'aspen';
    const node = await open(${JSON.stringify(path.join(directory(t), 'data'))});
    const machine = () => ({ apply: ({ data }) => data, query() {}, save() {}, load() {} });
    const group = await node.openGroup(7n, machine(), { found: true });
    console.log(await node.openGroup(7n, machine()).catch((error) => error.code));
    await group.close();
    console.log(String(await (await node.openGroup(7n, machine())).propose('end')));`);
  assert.deepEqual([result.code, result.out], [0, 'ALREADY_EXISTS\nend\n']);
});

test('await using closes a group', { skip: !Symbol.asyncDispose }, async (t) => {
  const node = await embedded(t);
  const group = await node.openGroup(id, new Sum(), { found: true });
  await group[Symbol.asyncDispose]();
  await rejects(group.query(''), { code: 'NOT_FOUND' });
});

test('local queries and waits', async (t) => {
  const node = await embedded(t);
  const group = await node.openGroup(id, new Sum(), { found: true });
  assert.deepEqual(await group.waitOnline(), await group.waitIsLeader());
  assert.equal((await group.waitIsLeader()).id, node.id);
  assert.equal(await text(group.query('', { local: true })), '0');
  const waiting = rejects(group.waitLeaderChanged({ known: node.id }), { code: 'NOT_FOUND' });
  await group.close();
  await waiting;
});
