// Uses the store, a channel, a call and a daemon.
import * as aspen from 'aspen';

class Shouter extends aspen.Daemon {
  process(event) { return String(event.data).toUpperCase(); }
  snapshot() { return ''; }
  restore() {}
}

const node = await aspen.open('data');
await node.kv.put('key', 'store');
console.log(String((await node.kv.get('key')).value));
const subscription = await node.subscribe('news');
await node.publish('news', 'channel');
for await (const { data } of subscription) {
  console.log(String(data));
  break;
}
await node.serve('text', { lower: (text) => text.toLowerCase() });
console.log(await node.call('text.lower', 'CALL'));
await node.daemons.register('shouter', Shouter);
const daemon = await node.daemons.spawn('shouter', 'one');
console.log(String(await daemon.call('daemon')));
await node.close();
