import { connect } from 'aspen';

class Counter {
  total = 0;

  add(amount: number): number {
    return this.total += amount;
  }
}

const node = await connect();
await node.actors.register('counter', Counter);
await node.jobs.workflow('add', async (_, flow): Promise<number> =>
  flow.step('add', () => node.actors.get<Counter>('counter', '1').add(3)));
console.log(await (await node.jobs.submit('add', null)).result());
await node.close();
