// The service's handlers. They are the same for every transport.
import { Code, ConnectError } from '@connectrpc/connect';
import { Stock } from './stock_pb.mjs';

const stock = new Map([['tea', 3n], ['teapot', 1n], ['cup', 12n]]);

/** @param {string} name */
function levelOf(name) {
  const count = stock.get(name);
  if (count === undefined) throw new ConnectError(`no such item: ${name}`, Code.NotFound);
  return { name, count };
}

/** @param {import('@connectrpc/connect').ConnectRouter} router */
export function routes(router) {
  router.service(Stock, {
    get: (item) => levelOf(item.name),
    async *list(item) {
      yield* [...stock.keys()].filter((name) => name.startsWith(item.name)).sort().map(levelOf);
    },
    async deliver(deliveries) {
      let total = 0n;
      for await (const { name, count } of deliveries) {
        stock.set(name, (stock.get(name) ?? 0n) + count);
        total += count;
      }
      return { count: total };
    },
    async *check(items) {
      for await (const item of items) yield levelOf(item.name);
    },
  });
}
