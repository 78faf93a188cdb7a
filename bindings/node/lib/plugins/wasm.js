// WebAssembly guests. See types/wasm.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const native = /** @type {Record<string, Function>} */ (require('../native.js'));
const { inDaemonMethod } = require('../daemons/daemon_event.js');
const { handOvers, settledNow } = require('../daemons/daemon_exit.js');
const { bytes, count, nanoseconds, text } = require('../call.js');
const { decodeValue, encodeValue } = require('../jobs/job_attempt.js');
const { invoke, kindVersion, knownOptions, prefixList } = require('../base/operation.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

const GRANT = ['pool', 'allow', 'memoryBytes', 'fuel', 'children', 'timeLimitMs', 'directories'];

/**
 * It lasts until the node closes, because the process may end while the daemons of a closed host still move.
 * @param {WeakRef<Owner>} host
 */
function addHandOver(host) {
  const begin = () => {
    const owner = host.deref();
    const moved = owner && !inDaemonMethod() && api.daemonHandOver(owner.handle, native.newTag(), 0);
    return { poll: () => native.drain() > 0 || !settledNow(moved), unsaved: () => [] };
  };
  handOvers.add(begin);
  host.deref()?.closers?.add(() => handOvers.delete(begin));
}

/** @type {(value: number | undefined, what: string) => number} */
const count32 = (value, what) => Math.min(count(value, what) ?? 0, 2 ** 32 - 1);

/** @type {(options: aspen.CallOptions) => aspen.CallOptions} */
const callOptions = ({ timeoutMs, signal }) => ({ timeoutMs, signal });

/** @type {(options: aspen.WasmGrant) => [string, string[], bigint, bigint, number, number]} */
function grant({ pool = '', allow = [], memoryBytes, fuel, children, timeLimitMs }) {
  if (!Array.isArray(allow)) throw new TypeError('allow must be an array of strings');
  return [
    text(pool, 'pool'), Array.from(allow, (entry) => text(entry, 'a permission')),
    BigInt(count(memoryBytes, 'memoryBytes') ?? 0), BigInt(count(fuel, 'fuel') ?? 0),
    children === 0 ? 0 : count32(children, 'children'), nanoseconds(timeLimitMs, 'timeLimitMs'),
  ];
}

/** @type {(list: readonly string[] | undefined, what: string) => string[]} */
function words(list, what) {
  if (list !== undefined && !Array.isArray(list)) throw new TypeError(`${what} must be an array of strings`);
  return Array.from(list ?? [], (word) => text(word, what));
}

/** @type {(options: aspen.WasmGrant & aspen.WasmLaunch) => [string[], string[], string[]]} */
const launch = ({ args, env = {}, directories }) => [
  words(args, 'args'), Object.entries(env).map(([name, value]) => text(`${name}=${value}`, 'env')),
  words(directories, 'directories'),
];

/** @type {(deployment: api.WasmDeployment) => aspen.WasmDeployment} */
const toDeployment = ({ role, memoryBytes, fuel, timeLimitNs, ...rest }) => ({
  ...rest,
  role: /** @type {aspen.WasmRole} */ (role),
  memoryBytes: Number(memoryBytes) || null,
  fuel: Number(fuel) || null,
  timeLimitMs: timeLimitNs / 1e6 || null,
});

/** @implements {aspen.Wasm} */
class Wasm {
  #owner;

  /** @param {Owner} owner */
  constructor(owner) {
    this.#owner = owner;
  }

  /** @type {aspen.Wasm['host']} */
  async host(options) {
    const given = knownOptions(options, ...GRANT, 'concurrency', 'instances', 'library', 'names', 'cache',
      'compileTimeLimitMs');
    const { concurrency, instances, library = '', cache = '' } = given;
    const handle = await invoke(api.wasmStartHost, this.#owner.handle, callOptions(given), ...grant(given),
      count32(concurrency, 'concurrency'), count32(instances, 'instances'), text(library, 'library'),
      prefixList(given.names), words(given.directories, 'directories'), text(cache, 'cache'),
      nanoseconds(given.compileTimeLimitMs, 'compileTimeLimitMs'));
    this.#owner.hostsDaemons = true;
    // The engine does the work, so nothing else would keep the process and the handle alive.
    const alive = setInterval(() => this.#owner.closed && close(), 2 ** 31 - 1);
    const closers = (this.#owner.closers ??= new Set());
    if (!native.simulator) addHandOver(new WeakRef(this.#owner));
    const close = () => {
      closers.delete(close);
      clearInterval(alive);
      api.wasmHostClose(handle);
    };
    if (this.#owner.closed) close();
    else closers.add(close);
    return { close, [Symbol.dispose]: close };
  }

  /** @type {aspen.Wasm['run']} */
  async run(code, input = new Uint8Array(), options = undefined) {
    const given = knownOptions(options, ...GRANT, 'entry', 'local', 'args', 'env');
    const { entry = '', local = false } = given;
    const { output, json, fuel, job } = await invoke(api.wasmRun, this.#owner.handle, callOptions(given),
      bytes(code, 'code'), encodeValue(input)[0], ...grant(given), text(entry, 'entry'), Boolean(local),
      ...launch(given));
    return { output: decodeValue({ data: output, json }), fuel: Number(fuel), job: job || null };
  }

  /** @type {aspen.Wasm['deploy']} */
  async deploy(name, code, role, options) {
    const given = knownOptions(options, ...GRANT, 'version', 'args', 'env');
    return toDeployment(await invoke(api.wasmDeploy, this.#owner.handle, callOptions(given), text(name, 'name'),
      bytes(code, 'code'), text(role, 'role'), ...grant(given), kindVersion(given.version), ...launch(given)));
  }

  /** @type {aspen.Wasm['remove']} */
  async remove(name, options) {
    return (await invoke(api.wasmRemove, this.#owner.handle, options, text(name, 'name'))).existed;
  }

  /** @type {aspen.Wasm['deployments']} */
  async deployments(options) {
    return (await invoke(api.wasmDeployments, this.#owner.handle, options)).map(toDeployment);
  }
}

module.exports = { Wasm };
