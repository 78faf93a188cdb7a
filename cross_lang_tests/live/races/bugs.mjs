// As bugs.py, with other bugs in place of those of threads.
import assert from 'node:assert/strict';
import * as aspen from 'aspen';
import { simulate } from 'aspen/simulation';

/** @import { Simulation } from 'aspen/simulation' */

/** @type {(entry: aspen.Entry | null) => number} */
const number = (entry) => Number(entry?.value ?? 0);

/** @type {(simulation: Simulation, app: aspen.App, kind: string) => Promise<void>} */
async function runJob(simulation, app, kind) {
  await simulation.start(app);
  const client = await simulation.connect();
  const job = await client.jobs.submit(kind, 'order-1', { attemptsMax: 100 });
  await simulation.faults('all', () => job.result());
}

/**
 * Calls a method once, whether that succeeds or not, and lets its handler end.
 * @type {(simulation: Simulation, main: Parameters<Simulation['start']>[0], method: string) => Promise<aspen.Node>}
 */
async function callOnce(simulation, main, method) {
  await simulation.start(main);
  const client = await simulation.connect();
  await simulation.faults('all', () => client.call(method, 'may').catch(() => {}));
  await simulation.sleep(12_000);
  return client;
}

/** @type {Record<string, (simulation: Simulation, fixed: boolean) => Promise<boolean>>} */
const programs = {
  async announced_before_stored(simulation, fixed) {
    const [shop, packer] = [await simulation.connect(), await simulation.connect()];
    const packed = packer.queue('orders').take().then(async (item) => {
      const order = await packer.kv.get(item.data);
      await item.ack();
      return order !== null;
    });
    const stored = shop.kv.put('order-1', 'a book');
    if (fixed) await stored;
    await Promise.all([stored, shop.queue('orders').put('order-1')]);
    return packed;
  },

  async half_a_transfer(simulation, fixed) {
    const app = new aspen.App();
    app.method('bank.transfer', async () => {
      if (fixed) return void await app.node.kv.batch().put('from', '-5').put('to', '5').apply();
      await app.node.kv.put('from', '-5');
      await app.node.kv.put('to', '5');
    });
    const { kv } = await callOnce(simulation, app, 'bank.transfer');
    return number(await kv.get('from')) + number(await kv.get('to')) === 0;
  },

  async acked_too_early(simulation, fixed) {
    await simulation.start(async (node) => {
      for (;;) {
        const item = await node.queue('uploads').take({ visibilityMs: 2000 });
        if (fixed) await node.kv.put(item.data, 'resized');
        await item.ack().catch(() => {});
        if (!fixed) await node.kv.put(item.data, 'resized');
      }
    });
    const client = await simulation.connect();
    await client.queue('uploads').put('photo', { delayMs: 100 });
    await simulation.faults('all', () => simulation.sleep(1000));
    await simulation.sleep(12_000);
    return await client.kv.get('photo') !== null;
  },

  async stale_cache(simulation, fixed) {
    const { kv } = await simulation.connect();
    let cached = 0;
    await kv.put('price', '1');
    await Promise.all([
      kv.get('price').then((entry) => (cached = fixed ? cached || number(entry) : number(entry))),
      kv.put('price', '2').then(() => (cached = 2)),
    ]);
    return cached === 2;
  },

  async double_charge(simulation, fixed) {
    const [app, charges] = [new aspen.App(), /** @type {unknown[]} */ ([])];
    app.job('pay', async (order) => {
      if (await app.node.kv.get(`paid/${order}`)) return;
      if (!(fixed && charges.includes(order))) charges.push(order);  // the gateway knows idempotency keys
      await app.node.kv.put(`paid/${order}`, 'yes');
    });
    await runJob(simulation, app, 'pay');
    return charges.length === 1;
  },

  async lost_email(simulation, fixed) {
    const [app, sent] = [new aspen.App(), new Set()];
    app.job('mail', async (order) => {
      if (await app.node.kv.get(`mailed/${order}`)) return;
      if (fixed) sent.add(order);
      await app.node.kv.put(`mailed/${order}`, 'yes');
      sent.add(order);
    });
    await runJob(simulation, app, 'mail');
    return sent.size === 1;
  },

  async step_without_key(simulation, fixed) {
    const [app, parcels] = [new aspen.App(), new Set()];
    app.workflow('order', async (_, flow) => {
      await flow.step('reserve', () => null);
      await flow.step('pack', () => null);
      await flow.step('ship', () => parcels.add(fixed ? aspen.currentStep().key : parcels.size).size);
    });
    await runJob(simulation, app, 'order');
    return parcels.size === 1;
  },

  async write_without_fence(simulation, fixed) {
    const issued = /** @type {number[]} */ ([]);
    /** @param {aspen.Node} node */
    async function main(node) {
      await simulation.sleep(500);
      const held = await node.lock('numbering');
      const count = number(await node.kv.get('count')) + 1;
      await node.kv.put('count', String(count), fixed ? { fence: held } : {});
      issued.push(count);
      await held.release();
    }
    await simulation.start(main);
    await simulation.start(main);
    await simulation.faults('all', async () => {
      while (issued.length < 2) await simulation.sleep(200);
    });
    return issued[0] !== issued[1];
  },

  async slot_leaked_by_cancellation(simulation, fixed) {
    let busy = 0;
    await callOnce(simulation, (node) => {
      busy = 0;
      return node.serve('reports', {
        async export(name, { signal }) {
          ++busy;
          await node.kv.put(`exports/${name}`, 'done').catch(() => {});
          if (signal.aborted && !fixed) return;
          --busy;
        },
      });
    }, 'reports.export');
    return busy === 0;
  },

  async blind_retry(simulation, fixed) {
    const app = new aspen.App();
    app.method('points.award', (request) => app.node.kv.transact(async (transaction) => {
      if (fixed && await transaction.get(String(request))) return;
      transaction.put(String(request), '');
      transaction.put('points', String(number(await transaction.get('points')) + 1));
    }));
    await simulation.start(app);
    const client = await simulation.connect();
    await simulation.faults('all', async () => {
      while (await client.call('points.award', 'request-1').then(() => false, () => true)) await simulation.sleep(1000);
    });
    return number(await client.kv.get('points')) === 1;
  },
};

const [mode, version, seeds, ...names] = process.argv.slice(2);
/** @type {Record<string, number[]>} */
const found = {};
for (const name of names.length > 0 ? names : Object.keys(programs)) {
  const wrong = new Set();
  await simulate(name, async (simulation) => {
    if (await programs[name](simulation, version === 'fixed')) return;
    assert.ok(mode === 'count', `${name} went wrong`);
    wrong.add(simulation.seed);
  }, { seeds });
  found[name] = [...wrong];
}
console.log(JSON.stringify(found));
