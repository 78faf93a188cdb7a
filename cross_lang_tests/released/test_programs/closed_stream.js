// A timer closes a duplex call, and another returns from a stream, while a loop is reading them.
// 0.3: ended ended
// 0.4: CANCELLED CANCELLED
// warns: closed its stream
const { setTimeout: sleep } = require('node:timers/promises');
const aspen = require('aspen');

async function read(stream, close) {
  const timer = setTimeout(close, 200);
  try {
    for await (const row of stream) void row;
    return 'ended';
  } catch (error) {
    return error.code;
  } finally {
    clearTimeout(timer);
  }
}

async function main() {
  const node = await aspen.open('data');
  await node.serve('export', {
    async *rows(_, { signal }) {
      for (; !signal.aborted; await sleep(50)) yield 1;
    },
  });
  const [duplex, stream] = [await node.callDuplex('export.rows'), node.callStream('export.rows')];
  console.log(await read(duplex, () => duplex.close()), await read(stream, () => stream.return()));
  await node.close();
}

main();
