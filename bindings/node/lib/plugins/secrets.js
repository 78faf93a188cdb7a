// The secrets layer. See types/secrets.d.ts.
'use strict';

const { bytes, text } = require('../call.js');
const { knownOptions } = require('../base/operation.js');

/** @import * as aspen from '../index.js' */

/** @type {(data: aspen.Bytes) => string} */
const toBase64 = (data) => Buffer.from(bytes(data, 'the data')).toString('base64');

/** @implements {aspen.Secrets} */
class Secrets {
  #plugins;
  #vault;

  /**
   * @param {aspen.Plugins} plugins
   * @param {string} vault
   * @param {aspen.SecretsOptions} [options]
   */
  constructor(plugins, vault, options) {
    this.#plugins = plugins;
    /** @type {(aspen.SecretsOptions & aspen.CallOptions) | undefined} */
    const given = options;
    this.#vault = { vault: text(vault, 'vault'), fingerprint: knownOptions(given, 'fingerprint').fingerprint ?? '' };
  }

  /** @type {aspen.Secrets['call']} */
  async call(method, members, options) {
    const given = Object.entries({ ...members, ...this.#vault }).filter(([, value]) => value !== undefined);
    return this.#plugins.call(`secrets.${method}`, Object.fromEntries(given), { ...knownOptions(options), load: true });
  }

  /** @type {aspen.Secrets['get']} */
  async get(name, options) {
    const { version, ...common } = knownOptions(options, 'version');
    return Buffer.from((await this.call('get', { name, version }, common)).value, 'base64');
  }

  /** @type {aspen.Secrets['put']} */
  async put(name, value, options) {
    const { cas, ...common } = knownOptions(options, 'cas');
    return (await this.call('put', { name, value: toBase64(value), cas }, common)).version;
  }

  /** @type {aspen.Secrets['encrypt']} */
  async encrypt(name, plaintext, options) {
    const { context, ...common } = knownOptions(options, 'context');
    return (await this.call('encrypt', { name, plaintext: toBase64(plaintext), context }, common)).ciphertext;
  }

  /** @type {aspen.Secrets['decrypt']} */
  async decrypt(name, ciphertext, options) {
    const { context, ...common } = knownOptions(options, 'context');
    return Buffer.from((await this.call('decrypt', { name, ciphertext, context }, common)).plaintext, 'base64');
  }

  /** @type {aspen.Secrets['sign']} */
  async sign(name, data, options) {
    return (await this.call('sign', { name, data: toBase64(data) }, options)).signature;
  }

  /** @type {aspen.Secrets['verify']} */
  async verify(name, data, signature, options) {
    return (await this.call('verify', { name, data: toBase64(data), signature }, options)).valid;
  }

  /** @type {aspen.Secrets['issue']} */
  async issue(name, commonName, options) {
    const { altNames, ttlMs, csr, ...common } = knownOptions(options, 'altNames', 'ttlMs', 'csr');
    const ttl = ttlMs === undefined ? undefined : Math.ceil(ttlMs / 1000);
    const members = { name, common_name: commonName, alt_names: altNames, ttl, csr };
    const { private_key: privateKey, expires, ...others } = await this.call('issue', members, common);
    return { ...others, privateKey, expires: new Date(expires * 1000) };
  }
}

module.exports = { Secrets };
