// Consumes the readings, checks each with the limits service, and publishes an alert for those that are too warm.
import * as aspen from 'aspen';

const node = await aspen.connect(undefined, { defaults: '0.5' });
for await (const message of await node.consume('readings', { room: 'string', celsius: 'number' })) {
  try {
    const { room, celsius } = message.value;
    const excess = Number(await node.call('limits.excess', { room, celsius }, { timeoutMs: 60_000 }));
    console.log(room, celsius, excess > 0 ? 'too warm' : 'ok');
    if (excess > 0) await node.publish(`alerts/${room}`, `${excess.toFixed(1)} °C over the limit`);
  } catch (error) {
    if (!(error instanceof aspen.AspenError)) throw error;
    console.log('skipped:', error.message);  // a value of another type, an unknown room, or no service
  }
}
