// Hosts the rooms of outputs.py until SIGTERM, as go/room_host.go does.
//
// usage: node room_host.js TICKET LEDGER VERSION COMPATIBLE...
'use strict';

const { appendFileSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const aspen = require('aspen');

const CONNECT_MS = 300_000;
const [ticket, ledger, ...versions] = process.argv.slice(2);
const [version, ...compatible] = versions.map(Number);

/** @param {object} record */
function note(record) {
  appendFileSync(ledger, `${JSON.stringify({ ...record, version, compatible })}\n`);
}

class Room extends aspen.Daemon {
  number = 0;

  /** @param {import('aspen').DaemonEvent} event */
  process(event) {
    this.number += 1;
    note({ kind: 'run', room: event.daemon, number: this.number, time_ms: Math.floor(event.timeMs) });
    event.publish(`rooms/${event.daemon}`, String(this.number));
    return String(this.number);
  }

  snapshot() {
    return `${version} ${this.number}`;
  }

  /** @param {Buffer} state */
  restore(state) {
    const [wrote, number] = String(state).split(' ').map(Number);
    note({ kind: 'restore', wrote });
    this.number = number;
  }
}

async function main() {
  const node = await aspen.connect(ticket, { timeoutMs: CONNECT_MS });
  for (;;) {
    try {
      await node.daemons.register('room', Room, { version, compatible });
      break;
    } catch (error) {
      if (!(error instanceof aspen.AspenError && (error.retryable || error.code === 'QUOTA_EXCEEDED'))) throw error;
      await sleep(200);
    }
  }
  process.on('SIGTERM', () => (version % 2 ? process.exit() : node.close()));
  console.log(`ready ${process.pid}`);
}

main();
