// Parses JSON without changing a value: an integer beyond 2^53 becomes a BigInt. See docs/concepts/payloads.md.
'use strict';

const { isUtf8 } = require('node:buffer');
const { DIGITS_MAX } = require('./json_writer.js');
const { Mismatch, at, decodeError } = require('./payload_errors.js');

// Finds every number that JSON.parse may round or turn into Infinity, and seldom anything else.
const LARGE_NUMBER = /(?:^|[:,[\s])-?\d(?:\d{15}|[\d.]*[eE]\+?\d{3})/;
// Each large number contains one of these, and searching for them is four times faster.
const HINTS = [new RegExp('\\d'.repeat(16)), /\d[eE]\+?\d\d\d/];
const TOKEN = /\\.|"|-?\d[\d.eE+-]*/g;

/** @type {(json: string) => string} */
function quoteLargeIntegers(json) {
  let inText = false;
  return json.replace(TOKEN, (token) => {
    if (token === '"') inText = !inText;
    return !inText && /^-?\d{16,}$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${token}"` : token;
  });
}

/**
 * `quoted` is the same document with its large integers as text.
 * @type {(rounded: any, quoted: any) => unknown}
 */
function restore(rounded, quoted) {
  if (typeof rounded === 'number' && typeof quoted === 'string') {
    if (quoted.replace('-', '').length <= DIGITS_MAX) return BigInt(quoted);
    throw new Mismatch(`an integer has more than ${DIGITS_MAX} digits`);
  }
  if (typeof rounded === 'number' && !Number.isFinite(rounded)) throw new Mismatch('out of range');
  if (typeof rounded === 'object' && rounded !== null) {
    for (const key of Array.isArray(rounded) ? rounded.keys() : Object.keys(rounded)) {
      rounded[key] = at(key, (item) => restore(item, quoted[key]), rounded[key]);
    }
  }
  return rounded;
}

/** @type {(data: Buffer) => unknown} */
function parse(data) {
  const json = data.toString();
  try {
    if (json.includes('\ufffd') && !isUtf8(data)) throw new SyntaxError('not UTF-8');
    const value = JSON.parse(json);
    const large = HINTS.some((hint) => hint.test(json)) && LARGE_NUMBER.test(json);
    return large ? restore(value, JSON.parse(quoteLargeIntegers(json))) : value;
  } catch (error) {
    if (error instanceof Mismatch) throw decodeError(error);
    throw decodeError(new Mismatch(error instanceof RangeError ? 'nested too deeply' : 'not valid JSON'));
  }
}

module.exports = { parse };
