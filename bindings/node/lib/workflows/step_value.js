// Records a step's value so that it comes back as it was, and decides what happens if it cannot.
//
// A refused step has had its effect. So it is recorded too, with the refusal after its notes. No retry runs it again,
// every replay throws the same error, and its compensation gets the data.
'use strict';

const { isUint8Array } = require('node:util/types');
const { decodeValue, encodeValue } = require('../jobs/job_attempt.js');
const { Mismatch, encodeError, payloadError } = require('../payload/payload_errors.js');
const { flatten, isExact, restore } = require('./step_notes.js');

/** @import { Rules } from '../base/defaults.js' */
/** @import { Encoded } from './workflow_step.js' */
/** @typedef {{ data: Buffer, json: boolean, text: string }} Recorded */

const PREFIX = 'js:';  // a worker in another language may have recorded the step
const NO_NOTES = '[],""';
const TEXT_BYTES_MAX = 64 * 1024;
const MESSAGE_CHARACTERS_MAX = 1000;
const REMEDY = 'return plain data from the step, or rebuild the value with the option `returns`';

const stepProxy = () => require('../legacy/step_proxy.js');

/** @type {(value: unknown) => Encoded} */
const encodeJson = (value) => [...encodeValue(value), ''];

/** @type {(step: string, message: string) => string} */
const inStep = (step, message) => `step ${JSON.stringify(step)}: ${message}`;

/**
 * Throws if the value cannot be recorded with its types.
 * @type {(value: unknown, refusal?: Error, splitRest?: Parameters<typeof flatten>[1]) =>
 *   { encoded: Encoded, losses: Mismatch[], retyped: string | undefined }}
 */
function encodeTyped(value, refusal, splitRest) {
  try {
    const { json, notes, losses, retyped } = flatten(value, splitRest);
    const parts = refusal === undefined ? notes : `${notes || NO_NOTES},${JSON.stringify(
      { message: refusal.message.slice(0, MESSAGE_CHARACTERS_MAX), field: Reflect.get(refusal, 'field') ?? '' })}`;
    const text = parts && `${PREFIX}[${parts}]`;
    if (Buffer.byteLength(text) <= TEXT_BYTES_MAX) return { encoded: [...encodeValue(json), text], losses, retyped };
    throw new Mismatch(`its types take more than ${TEXT_BYTES_MAX} bytes to record; ${REMEDY}`);
  } catch (error) {
    throw error instanceof Mismatch ? encodeError(error) : error;
  }
}

/** @type {<T>(work: () => T) => T | undefined} */
function unlessThrown(work) {
  try {
    return work();
  } catch {
    return undefined;
  }
}

/**
 * Records as much of the value as it can: all its data, or else the fields that can be recorded, or else nothing.
 * @type {(value: any, refusal: Error) => Encoded}
 */
function encodeRefused(value, refusal) {
  /** @type {(field: unknown) => unknown} */
  const kept = (field) => unlessThrown(() => encodeTyped(field)) && field;
  const fields = () => (Array.isArray(value) ? Array.from(value, kept)
    : Object.fromEntries(Object.entries(value).map(([name, field]) => [name, kept(field)])));
  const most = unlessThrown(() => encodeTyped(value, refusal)) ?? unlessThrown(() => encodeTyped(fields(), refusal));
  return (most ?? encodeTyped(undefined, refusal)).encoded;
}

/** @type {(value: unknown, step: string, rules: Rules) => Encoded} */
function encodeStepValue(value, step, rules) {
  // As everywhere, whole bytes come back as a Buffer, which is a Uint8Array too.
  const needsNoNotes = () => isUint8Array(value) || isExact(value);
  if (!rules.checksAllLosses) {
    return needsNoNotes() ? encodeJson(value) : encodeTyped(value, undefined, stepProxy().splitGuarded).encoded;
  }
  try {
    if (needsNoNotes()) return encodeJson(value);
    const { encoded, losses, retyped } = encodeTyped(value);
    for (const loss of losses) {
      const error = encodeError(loss);
      error.message = inStep(step, `${error.message}; ${REMEDY}`);
      if (rules.refusesLoss) return encodeRefused(value, error);
      rules.lose(error, loss.message);
    }
    if (retyped) rules.conflict('stepValues', inStep(step, `the workflow gets a ${retyped}, but release 0.2 gave its JSON form`));
    return encoded;
  } catch (/** @type {any} */ cause) {
    const error = payloadError(inStep(step, cause?.message), cause?.field);
    if (rules.refusesLoss) return encodeRefused(value, error);
    const encoded = unlessThrown(() => encodeJson(value));
    if (encoded === undefined) throw cause;
    rules.lose(error, 'types');
    return encoded;
  }
}

/** @type {(recorded: Recorded, step: string, rules: Rules) => { value: unknown, refusal?: Error }} */
function readRecorded(recorded, step, rules) {
  const json = decodeValue(recorded);
  if (!recorded.text.startsWith(PREFIX)) return { value: json };
  const [table, uses, refused] = JSON.parse(recorded.text.slice(PREFIX.length));
  const value = restore(json, table, uses, rules.checksAllLosses ? undefined : (data, loss) => stepProxy().guard(data, loss, step));
  return { value, refusal: refused && payloadError(refused.message, refused.field) };
}

/** No release of the workflow can read these steps' values, so a pause would not help. */
const refusals = new WeakSet();

/** @type {(recorded: Recorded, step: string, rules: Rules) => unknown} */
function decodeStepValue(recorded, step, rules) {
  const { value, refusal } = readRecorded(recorded, step, rules);
  if (!refusal) return value;
  refusals.add(refusal);
  throw refusal;
}

/** @type {typeof decodeStepValue} */
const decodeForCompensation = (recorded, step, rules) => readRecorded(recorded, step, rules).value;

module.exports = { decodeForCompensation, decodeStepValue, encodeJson, encodeStepValue, refusals };
