// As tape_host.py, without its special events.
import { once } from 'node:events';

import * as aspen from 'aspen';

class Tape extends aspen.Daemon {
  /** @type {Buffer[]} */
  parts = [];
  /** @param {aspen.DaemonEvent} event */
  process(event) {
    this.parts.push(event.data);
    const size = String(this.parts.reduce((sum, part) => sum + part.length, 0));
    event.publish(event.daemon, size);
    return size;
  }
  snapshotParts() { return this.parts; }
  /** @param {AsyncIterable<Buffer>} parts */
  async restoreFrom(parts) { for await (const part of parts) this.parts.push(part); }
}

const node = await aspen.connect();
await node.daemons.register(process.argv[2], Tape, { signed: process.argv[2].startsWith('signed') });
console.log(`${node.id}\nready`);
await once(process.stdin.resume(), 'end');
await node.close();
