// The values of another realm are taken like the package's own, and what is lossy is still refused.
const assert = require('node:assert/strict');
const { runInNewContext: foreign } = require('node:vm');
const aspen = require('aspen');
const { main, resultOf } = require('./support.cjs');

main(async () => {
  const node = await aspen.connect(undefined, { defaults: '0.4' });
  const bytes = foreign('new Uint8Array(32).fill(97)');
  await node.kv.put(bytes, bytes);
  assert.ok((await node.kv.batch().check(bytes, { value: bytes }).get(bytes).apply()).succeeded);
  assert.deepEqual(aspen.tuple.pack([bytes, foreign('new String("a")')]), aspen.tuple.pack([Buffer.from(bytes), 'a']));
  assert.equal(aspen.formatNodeId(bytes), aspen.formatNodeId(Buffer.from(bytes)));
  assert.deepEqual(await node.blobs.put(bytes), await node.blobs.put(Buffer.from(bytes)));
  await assert.rejects(node.mesh.setCapabilities(foreign('({ models: new Set([1]) })')), TypeError);

  const schema = foreign('({ "~standard": { version: 1, validate: async (value) => ({ value: value + 1 }) } })');
  await node.serve('s', { next: aspen.typed(schema, (value) => value) });
  assert.equal(await node.call('s.next', 1), 2);

  console.error = () => {};  // the failure below is logged
  await node.actors.register('box', foreign('(class { value = {}; swap(code) { const old = this.value; this.value = eval(code); return old; } })'));
  const box = node.actors.get('box', '1');
  await box.swap('({ list: [{ a: 1 }] })');
  await assert.rejects(box.swap('new (class Point { x = 1 })()'), /Point/);
  assert.deepEqual(await box.swap('({})'), { list: [{ a: 1 }] });
  await assert.rejects(box.valueOf(), /valueOf/);

  const log = node.eventLog('log');
  await log.append('');
  const fold = await log.fold(() => foreign('({ list: [1] })'), foreign('({ list: [] })'), { checkpoint: 'c' });
  assert.deepEqual(await fold.state(), { list: [1] });
  await fold.checkpoint();

  if (globalThis.Deno) return;  // its promise hooks see only the main realm
  await node.jobs.workflow('late', foreign(`async (_, flow) => {
    const branch = (async () => { throw new Error('declined'); })();
    const [{ at }] = await flow.step('s', () => [{ at: new Date(5) }]);
    return branch.catch(() => at.getTime());
  }`));
  assert.equal(await resultOf(node, 'late'), 5);
});
