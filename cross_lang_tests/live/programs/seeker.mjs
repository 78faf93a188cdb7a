// Works as seeker.py does.
import * as aspen from 'aspen';

const dhtBootstrap = process.argv.slice(2);
const node = await aspen.connect(undefined, { mdns: dhtBootstrap.length === 0, dhtBootstrap, timeoutMs: 90_000 });
console.log(String((await node.kv.get('k'))?.value));
await node.close();
