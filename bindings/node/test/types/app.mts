// Compiled, not run: that an App's handlers get their parameters' types.
import * as aspen from 'aspen';

export const app = new aspen.App({ interceptors: [(_, next) => next()] });

app.job('plain', (_, job) => job.attempt, { concurrency: 2 });
app.job('typed', aspen.typed({ id: 'bigint' }, ({ id }, job) => id + BigInt(job.attempt)));
app.workflow('trip', aspen.typed('string', (city, flow) => flow.step('book', () => city.length)));
app.method('math.half', aspen.typed('number', (n, call) => (call.signal.aborted ? 0 : n / 2)));
app.service('math', { sendStacks: true });
app.consumer('plain', (item) => item.token, { concurrency: 2 });
app.consumer('typed', aspen.typed('instant', (due, item) => due.getTime() + item.attempt));
app.subscriber('plain', (message) => message.channel, { group: 'all' });
app.subscriber('typed', aspen.typed(['string'], (names, message) => names.includes(message.channel)));
app.daemon('room', class { process() {} snapshot() { return ''; } restore() {} }, { version: 2, compatible: [1] });
app.onStop(() => app.node.publish('bye', app.handlers.join()));
// @ts-expect-error a message has no attempt
app.subscriber('typed', aspen.typed('string', (_, message) => message.attempt));
// @ts-expect-error the node is awaited first
await app.start(aspen.connect());
await app.start(undefined, { graceMs: 1000 });
await app.stop({ signal: AbortSignal.abort() });
