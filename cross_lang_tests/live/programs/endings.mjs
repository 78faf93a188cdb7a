// The Node program of test_call_endings.py.
import { createInterface } from 'node:readline';

import * as aspen from 'aspen';

const MESSAGE = '\tno such\r\nitem ☺';
const DEADLINE_MS = 3000;

class SourceError extends Error {}

const node = await aspen.connect(undefined, { defaults: '0.4' });
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

/** @typedef {AsyncGenerator<number> | undefined} Parts */

/** @type {(request: any, call: aspen.CallContext) => Promise<Parts>} */
async function begin(request, call) {
  const { plan, tag } = call.headers;
  if (plan === 'decline') throw new aspen.RetryElsewhere('not here');
  call.sendHeaders({ h: tag });
  call.setTrailers({ t: tag });
  if (typeof request === 'number') return undefined;
  await request.next();
  return request;
}

/** @type {(parts: Parts, tag: string) => Promise<void>} */
async function hang(parts, tag) {
  const quiet = parts ? undefined : await node.subscribe('endings/quiet');
  console.log(`started ${tag}`);
  try {
    await (parts ?? quiet)?.next();
    console.log(`ended ${tag} complete`);
  } catch (error) {
    console.log(`ended ${tag} error`);
    throw error;
  } finally {
    quiet?.close();
  }
}

/** @type {(parts: Parts, call: aspen.CallContext) => Promise<number>} */
async function conclude(parts, { headers: { plan, tag } }) {
  if (plan === 'status') throw new aspen.StatusError(404, MESSAGE);
  if (plan === 'raise') throw new Error('boom');
  if (plan === 'hang') await hang(parts, tag);
  for await (const _ of parts ?? []);
  return 2;
}

/** @type {(request: unknown, call: aspen.CallContext) => Promise<number>} */
const reply = async (request, call) => conclude(await begin(request, call), call);

/** @type {(request: unknown, call: aspen.CallContext) => AsyncGenerator<number>} */
async function* replyInParts(request, call) {
  const parts = await begin(request, call);
  yield 1;
  yield await conclude(parts, call);
}

/** @type {(plan: string, ending: string) => AsyncGenerator<number>} */
async function* source(plan, ending) {
  yield 1;
  if (ending === 'source') {
    await lines.next();
    throw new SourceError();
  }
  if (plan === 'hang') await new Promise(() => {});
}

/** @type {(fields: string[], metadata: aspen.ReplyMetadata, parts: unknown[]) => Promise<void>} */
async function call([shape, provider, plan, ending, tag], metadata, parts) {
  const target = `endings.${shape}`;
  const controller = new AbortController();
  const timeoutMs = ending === 'deadline' ? DEADLINE_MS : Infinity;
  const options = { provider, metadata, timeoutMs, headers: { plan, tag }, signal: controller.signal };
  const duplex = shape === 'duplex' ? await node.callDuplex(target, options) : undefined;
  if (ending === 'cancel') void lines.next().then(() => (duplex ? duplex.close() : controller.abort()));
  if (shape === 'unary' || shape === 'upload') {
    parts.push(await node.call(target, shape === 'unary' ? 1 : source(plan, ending), options));
    return;
  }
  await duplex?.send(1);
  if (plan !== 'hang') await duplex?.finish();
  for await (const part of duplex ?? node.callStream(target, 1, options)) {
    parts.push(part);
    if (ending === 'leave' && await lines.next()) break;
  }
}

await node.serve('endings', { unary: reply, upload: reply, stream: replyInParts, duplex: replyInParts });
console.log(node.id);
for await (const line of lines) {
  const metadata = new aspen.ReplyMetadata();
  const result = { parts: [], code: 'OK', status: 0, message: '' };
  try {
    await call(line.split('\t'), metadata, result.parts);
  } catch (error) {
    if (error instanceof SourceError) result.code = 'SOURCE';
    else if (error instanceof aspen.AspenError) Object.assign(result, { code: error.code, message: error.remoteMessage });
    else throw error;
    if (error instanceof aspen.RemoteError) result.status = error.status;
  }
  console.log(JSON.stringify({ ...result, headers: metadata.headers, trailers: metadata.trailers }));
}
await node.close();
