// Publishes 300 messages, and ends as $WAY says without closing its node.
const cluster = require('node:cluster');
const { Worker, isMainThread, parentPort } = require('node:worker_threads');
const { directory, until } = require('./support.cjs');

const [place, how] = process.env.WAY.split('.');
const stay = () => setInterval(() => {}, 1000);
const ENDS = {
  end() {},
  exit: () => process.exit(),
  busy: () => process.exit(),
  throw: () => setImmediate(() => { throw new Error('thrown'); }),
  reject: () => Promise.reject(new Error('rejected')),
  signal: () => stay() && process.on('SIGTERM', () => process.exit()).kill(process.pid),
  terminate: () => stay() && parentPort.postMessage(''),
  parent: () => stay() && parentPort.postMessage(''),
  disconnect: () => cluster.worker.disconnect(),
};

// Leaves a handler of each kind running for ever.
async function startHandlers(node) {
  let running = 0;
  const hang = () => new Promise(() => running++);
  await node.serve('s', { hang });
  await node.jobs.workflow('flow', (_, flow) => flow.step('s', hang));
  await node.queue('q').work(hang);
  await node.actors.register('a', class { hang() { return hang(); } });
  await node.daemons.register('d', class {
    process() { return hang(); }
    snapshot() { return ''; }
    restore() {}
  });
  const daemon = await node.daemons.spawn('d', 'd');
  const group = await node.openGroup(100n, { apply: hang, query: hang, save: () => '', load() {} }, { found: true });
  const calls = [node.call('s.hang'), node.jobs.submit('flow', null), node.queue('q').put(''), node.actors.get('a', '1').hang(),
    daemon.call(''), group.propose('x'), node.kv.transact(hang)];
  await until(() => running >= calls.length);
}

async function publish() {
  const aspen = require('aspen');
  if (how === 'busy') await startHandlers(await aspen.found({ dir: directory(), listen: '127.0.0.1:0' }));
  const node = await aspen.connect();
  for (let i = 0; i < 300; i++) await node.publish(process.env.WAY, 'x'.repeat(1000));
}

if (place === 'thread' && isMainThread) {
  const worker = new Worker(__filename);
  worker.on('message', () => (how === 'parent' ? process.exit() : worker.terminate()));
} else if (place === 'cluster' && cluster.isPrimary) {
  cluster.fork().on('exit', (status) => process.exit(status ?? 1));
} else {
  publish().then(ENDS[how]);
}
