// Two loads of the package work side by side. $SECOND_COPY names another installed copy; otherwise the cache is cleared.
const assert = require('node:assert/strict');
const first = require('aspen');
const { main } = require('./support.cjs');

function loadAgain() {
  for (const file of Object.keys(require.cache)) delete require.cache[file];
  return require(process.env.SECOND_COPY ?? 'aspen');
}

main(async () => {
  const one = await first.connect();
  const second = loadAgain();
  assert.notEqual(first.Node, second.Node);
  const listeners = process.listenerCount('exit');
  loadAgain();
  assert.equal(process.listenerCount('exit'), listeners);

  const other = await second.connect();
  await one.serve('stub', {
    echo: second.typed('string', (text) => text),
    refuse() { throw new second.StatusError(404); },
  });
  for (let i = 0; i < 10; i++) assert.equal(await other.call('stub.echo', 'a'), 'a');
  await assert.rejects(other.call('stub.echo', 1), { code: 'BAD_REQUEST' });
  const error = await other.call('stub.refuse').catch((thrown) => thrown);
  const classes = [first.AspenError, first.RemoteError, first.ConflictError, class extends first.AspenError {}];
  assert.deepEqual([error.status, ...classes.map((Class) => error instanceof Class)], [404, true, true, false, false]);

  // The end of one load's handler does not cancel the other's next operation.
  await one.serve('tied', { get: () => one.kv.get('none') }, { inheritLifetime: true });
  await other.call('tied.get');
  await other.kv.put('k', 'v');
});
