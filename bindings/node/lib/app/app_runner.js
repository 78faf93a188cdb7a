// The program behind `aspen run`: loads an App, connects, serves until a signal, and stops in order.
'use strict';

const fs = require('node:fs');
const path = require('node:path');
const { pathToFileURL } = require('node:url');
const { parseArgs } = require('node:util');
const { App, GRACE_MS, GRACE_MS_MAX, flags } = require('./app.js');
const { within } = require('./app_handlers.js');
const { reload } = require('./app_reload.js');
const { Latch } = require('./app_run.js');
const { checkRelease, releaseOf } = require('../base/defaults.js');
const { stackOf } = require('../base/failure.js');
const { describe } = require('../base/inbound.js');
const aspen = require('../index.js');
const { storeTitle } = require('../storage/same_store.js');

const RELOAD_GRACE_MS = 1000;
const HOOKS_MS = 10_000;  // beyond the grace period, for handing back and for the stop hooks
const HURRIED_MS = 2000;  // the same after a second signal
const REPEAT_MS = 250;  // wrappers such as npx deliver one signal twice: to the process and to its group
const PARENT = process.ppid;
const PARENT_POLL_MS = 100;
const LEVELS = /** @type {const} */ (['debug', 'info', 'warn', 'error']);

const USAGE = `usage: aspen run FILE[:NAME] [OPTIONS]

Serves a Node.js App until SIGTERM or Ctrl-C. It connects with the ticket in $ASPEN_TICKET.

  FILE[:NAME]        a module, and its export; by default \`app\`, or the default export
  --store NAME       a named store; by default $ASPEN_STORE, or the default one
  --defaults RELEASE the release whose defaults the program gets, unless it names one; by default $ASPEN_DEFAULTS
  --embedded DIR     use a store in DIR, without a network
  --reload           restart when a JavaScript or TypeScript file in this folder changes
  --grace SECONDS    how long running work may take after a stop; by default $ASPEN_GRACE, or 25, or 1 with --reload
  --tag TAG          a tag of the node; may be repeated
  --log-level LEVEL  of the engine's log: debug, info, warn (the default) or error`;

/** A failure whose message says all. */
class RunnerError extends Error {}

/** @param {string} line */
function say(line) {
  console.error('aspen: %s', line.replace(/\p{Cc}/gu, '?'));
}

/** @param {string[]} args */
function parse(args) {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: {
      'store': { type: 'string' },
      'defaults': { type: 'string' },
      'embedded': { type: 'string' },
      'reload': { type: 'boolean' },
      'grace': { type: 'string' },
      'tag': { type: 'string', multiple: true },
      'log-level': { type: 'string', default: 'warn' },
      'help': { type: 'boolean', short: 'h' },
    },
  });
  if (values.help) return undefined;
  if (positionals.length !== 1) throw new RunnerError('name one file, as in: aspen run shop.mjs');
  const level = LEVELS.find((known) => known === values['log-level']);
  if (level === undefined) throw new RunnerError(`--log-level must be one of ${LEVELS.join(', ')}`);
  const seconds = values.grace ?? (process.env.ASPEN_GRACE || undefined);
  const graceMs = seconds === undefined ? (values.reload ? RELOAD_GRACE_MS : GRACE_MS) : Number(seconds) * 1000;
  if (!(graceMs >= 0 && graceMs <= GRACE_MS_MAX) || seconds?.trim() === '') {
    throw new RunnerError(`"${seconds}" is not 0 to ${GRACE_MS_MAX / 1000} seconds (from --grace or $ASPEN_GRACE)`);
  }
  const { store, embedded, tag: tags } = values;
  const defaults = checkRelease(values.defaults, '--defaults');
  return { target: positionals[0], store, defaults, embedded, reload: values.reload, tags, level, graceMs };
}

/** @typedef {NonNullable<ReturnType<typeof parse>>} Options */

/** @type {(target: string) => Promise<App>} */
async function load(target) {
  const [, file, name] = /** @type {RegExpExecArray} */ (/^(.*?)(?::([\w$]+))?$/s.exec(target));
  if (!fs.statSync(file, { throwIfNoEntry: false })?.isFile()) {
    throw new RunnerError(`there is no file ${path.resolve(file)}; name a Node.js module, as in shop.mjs:app`);
  }
  const module = await import(pathToFileURL(file).href);
  const exported = { ...module.default, ...module };  // the first holds a CommonJS module's exports
  const app = name === undefined ? exported.app ?? exported.default : exported[name];
  if (!(app instanceof App)) {
    const others = Object.keys(exported).filter((key) => exported[key] instanceof App).map((key) => `${file}:${key}`);
    const remedy = others.length > 0
      ? `use ${others.join(' or ')}`
      : "write `export const app = new aspen.App()`, and run the command of the program's own aspen package";
    throw new RunnerError(`${file}:${name ?? 'app'} is not an aspen.App; ${remedy}`);
  }
  if (app.handlers.length === 0) throw new RunnerError(`${target} has no handlers; import the modules that declare them`);
  return app;
}

/** @type {(dir: string, options: aspen.NodeOptions, store: string) => Promise<aspen.Node>} */
async function openEmbedded(dir, options, store) {
  const node = await aspen.open(dir, options);
  if (store !== '' && store === process.env.ASPEN_STORE) {  // no command can reach this node to create it
    await node.createStore(store).catch((error) => {
      if (error.code !== 'ALREADY_EXISTS') throw error;
    });
  }
  return node;
}

/** @type {(options: Options, app: App) => Promise<aspen.Node>} */
function open({ store: flag, embedded, tags = [] }, app) {
  const store = app.storeName;
  const options = { tags, defaults: releaseOf(app) };
  if (flag !== undefined && flag !== store) {
    throw new RunnerError(`--store is "${flag}", but the program names ${storeTitle(store)}; remove one of the two`);
  }
  if (embedded !== undefined) return openEmbedded(embedded, options, store);
  if (process.env.ASPEN_TICKET?.trim()) return aspen.connect(undefined, options);
  throw new RunnerError('no ticket: set ASPEN_TICKET, or run without a cluster with --embedded DIR');
}

/** The first signal asks for a stop, and a later one for haste. */
function takeSignals() {
  const [stop, hurry] = [new Latch(), new Latch()];
  let firstAt = 0;
  function onSignal() {
    if (firstAt === 0) firstAt = performance.now();
    else if (performance.now() > firstAt + REPEAT_MS) hurry.open();
    stop.open();
  }
  process.on('SIGINT', onSignal).on('SIGTERM', onSignal);
  process.on('disconnect', stop.open);  // the process that reloads this one has died
  // npx and `npm start` pass SIGTERM only to a shell, which dies of it. A script with `&` may end on purpose.
  if (/^['"]?aspen\b[^&]*$/.test(process.env.npm_lifecycle_script ?? '')) {
    setInterval(() => process.ppid !== PARENT && stop.open(), PARENT_POLL_MS).unref();
  }
  return { stop, hurry };
}

/** @type {(app: aspen.App, graceMs: number, hurry: Latch) => Promise<void>} */
async function stopInOrder(app, graceMs, hurry) {
  say(`stopping; running work has ${graceMs / 1000} s to finish`);
  const grace = new AbortController();
  const stopped = app.stop({ signal: grace.signal }).then(() => true);
  const hurried = hurry.opened.then(() => {
    grace.abort();
    return within(HURRIED_MS, stopped);
  });
  if (!await within(graceMs + HOOKS_MS, Promise.race([stopped, hurried]))) say('a hook hangs; not waiting for it');
}

/** @type {(options: Options, signals: ReturnType<typeof takeSignals>) => Promise<void>} */
async function serve(options, { stop, hurry }) {
  aspen.logToStderr(options.level);
  if (options.store !== undefined) process.env.ASPEN_STORE = options.store;  // child processes inherit it
  if (options.defaults !== undefined) process.env.ASPEN_DEFAULTS = options.defaults;
  flags.store = options.store !== undefined;
  const app = await Promise.race([load(options.target), stop.opened]);
  const node = app && await Promise.race([open(options, app), stop.opened]);
  if (!app || !node) return;
  say(`working in ${storeTitle(app.storeName)}`);
  const served = app.start(node, { graceMs: options.graceMs }).then(() => {
    say(`serving ${options.target} as ${node.id}: ${app.handlers.join(', ')}`);
    return app.wait();
  });
  try {
    await Promise.race([served, stop.opened]);
    if (stop.isOpen) await stopInOrder(app, options.graceMs, hurry);
  } finally {
    await node.close();  // delivers the last replies, and hands back what still runs
  }
  say('stopped');
}

/** @type {(args: string[]) => Promise<number>} */
async function main(args) {
  let options;
  try {
    options = parse(args);
  } catch (error) {
    say(`error: ${/** @type {Error} */ (error).message.replaceAll('\n', ' ')}; see aspen run --help`);
    return 2;
  }
  if (options === undefined) {
    console.log(USAGE);
    return 0;
  }
  const signals = takeSignals();
  try {
    if (options.reload) {
      const once = [`--grace=${options.graceMs / 1000}`, ...args.filter((arg) => arg !== '--reload')];
      await reload({ program: __filename, args: once, stopMs: options.graceMs + 2 * HOOKS_MS, say, ...signals });
    } else {
      await serve(options, signals);
    }
    return 0;
  } catch (error) {
    const plain = error instanceof RunnerError || error instanceof aspen.AspenError;
    if (!plain && !(error instanceof SyntaxError)) console.error('%s', stackOf(error));
    say(`error: ${plain ? error.message : describe(error)}`);
    if (error instanceof SyntaxError) throw error;  // only Node.js's own report has the file and the line
    return 1;
  }
}

// The exit does not wait for handlers that ignore the end of their work.
void main(process.argv.slice(2)).then((status) => process.exit(status));
