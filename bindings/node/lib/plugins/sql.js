// The SQL layer. See types/sql.d.ts.
'use strict';

const { text } = require('../call.js');
const { knownOptions } = require('../base/operation.js');
const { isBytes } = require('../base/realm.js');

/** @import * as aspen from '../index.js' */
/** @typedef {{ columns: string[], rows: any[][], tagged?: true, summary?: any }} Part */

/** @type {(value: unknown) => unknown} */
function tag(value) {
  if (isBytes(value)) return { blob: Buffer.from(value).toString('base64') };
  if (typeof value === 'bigint') return { integer: String(value) };
  if (value === Infinity || value === -Infinity) return { real: value > 0 ? 'inf' : '-inf' };
  return value;
}

/** @type {(cell: any) => aspen.SqlValue} */
function untag(cell) {
  if (cell === null || typeof cell !== 'object') return cell;
  if ('blob' in cell) return Buffer.from(cell.blob, 'base64');
  if ('integer' in cell) return BigInt(cell.integer);
  return cell.real === 'inf' ? Infinity : -Infinity;
}

/** @implements {aspen.SqlRows} */
class SqlRows {
  /** @type {aspen.SqlSummary | undefined} */
  summary;
  #rows;
  #rest;

  /**
   * @param {Part} first
   * @param {AsyncGenerator<unknown, void>} [rest]
   */
  constructor(first, rest) {
    this.columns = first.columns;
    this.#rest = rest;
    this.#rows = this.#read(this.#take(first));
  }

  /** @param {Part} part */
  #take({ rows, tagged, summary }) {
    if (summary) {
      const { rows_read: rowsRead, bytes_received: bytesReceived, ...others } = summary;
      this.summary = { ...others, rowsRead, bytesReceived };
    }
    return tagged ? rows.map((row) => row.map(untag)) : rows;
  }

  /** @param {aspen.SqlValue[][]} first */
  async* #read(first) {
    try {
      for (const row of first) yield row;
      for await (const part of this.#rest ?? []) {
        for (const row of this.#take(/** @type {Part} */ (part))) yield row;
      }
    } finally {
      await this.#rest?.return();
    }
  }

  [Symbol.asyncIterator]() {
    return this.#rows;
  }

  async toArray() {
    const all = [];
    for await (const row of this.#rows) all.push(row);
    return all;
  }

  async close() {
    await this.#rows.return();
    await this.#rest?.return();
  }
}

/** @type {(plugins: aspen.Plugins, ...given: Parameters<aspen.SqlMethods['sql']>) => Promise<aspen.SqlRows>} */
async function sql(plugins, query, params, options) {
  const given = knownOptions(options, 'revision', 'rowsMax', 'memoryMax', 'federate', 'cache');
  const { revision = 0, rowsMax = null, memoryMax = null, federate = 'auto', cache = true, timeoutMs, signal } = given;
  const values = params ?? [];
  if (typeof values !== 'object') throw new TypeError('params must be an array or an object, such as [value]');
  const tagged = Array.isArray(values)
    ? values.map(tag)
    : Object.fromEntries(Object.entries(values).map(([name, value]) => [name, tag(value)]));
  const request = {
    query: text(query, 'query'), params: tagged, revision, rows_max: rowsMax, memory_max: memoryMax, federate, cache,
  };
  const common = { load: true, timeoutMs, signal };
  const reply = await plugins.call('sql.quick', request, common);
  if (reply) return new SqlRows(/** @type {Part} */ (reply));
  const parts = plugins.callStream('sql.stream', request, common);
  return new SqlRows(/** @type {Part} */ ((await parts.next()).value), parts);
}

module.exports = { sql };
