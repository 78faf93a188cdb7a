// `aspen run --reload`. Node.js cannot unload a module, so a child process serves, and a new one after each change.
'use strict';

const { fork } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const { within } = require('./app_handlers.js');
const { AspenError } = require('../error.js');

/** @import { Latch } from './app_run.js' */

const POLL_MS = 300;
const FILES_MAX = 20_000;  // of any kind; a scan of more takes longer than the pause between scans
const SOURCE = /\.[cm]?[jt]sx?$/;

/**
 * The source files under the working directory, each with its time and size.
 * @returns {Map<string, string>}
 */
function scan() {
  const stamps = new Map();
  const folders = ['.'];
  let count = 0;
  for (const folder of folders) {
    try {
      const entries = fs.readdirSync(folder, { withFileTypes: true });
      if (folder !== '.' && entries.some(({ name }) => name === 'pyvenv.cfg')) continue;
      for (const entry of entries.filter(({ name }) => !name.startsWith('.') && name !== 'node_modules')) {
        const file = path.join(folder, entry.name);
        count++;
        if (entry.isDirectory()) folders.push(file);
        const status = !entry.isDirectory() && SOURCE.test(file) && fs.statSync(file, { throwIfNoEntry: false });
        if (status) stamps.set(file, `${status.mtimeMs} ${status.size}`);
      }
    } catch {
      // It is unreadable, or was removed meanwhile.
    }
    if (count > FILES_MAX) {
      throw AspenError.local(
        'LIMIT_EXCEEDED', `--reload watches at most ${FILES_MAX} files; run it in a folder below ${process.cwd()}`);
    }
  }
  return stamps;
}

/**
 * Resolves to a file that was added, edited or removed, or to undefined after a stop.
 * @type {(before: Map<string, string>, stop: Latch) => Promise<string | undefined>}
 */
async function nextChange(before, stop) {
  for (;;) {
    await sleep(POLL_MS);
    if (stop.isOpen) return undefined;
    const now = scan();
    const changed = [...before.keys(), ...now.keys()].find((file) => before.get(file) !== now.get(file));
    if (changed !== undefined) return changed;
  }
}

/**
 * Runs the program until a stop. If it fails, it starts again at the next change. It is killed `stopMs` after SIGTERM.
 * @param {{ program: string, args: string[], stopMs: number, say: (line: string) => void, stop: Latch, hurry: Latch }} how
 */
async function reload({ program, args, stopMs, say, stop, hurry }) {
  while (!stop.isOpen) {
    const before = scan();
    const child = fork(program, args, { stdio: 'inherit' });
    const exited = once(child, 'exit');
    void hurry.opened.then(() => child.kill());
    const changed = await Promise.race([nextChange(before, stop), stop.opened]);
    child.kill();
    if (!await within(stopMs, exited)) child.kill('SIGKILL');
    await exited;
    if (changed !== undefined) say(`${changed} changed; reloading`);
  }
}

module.exports = { reload };
