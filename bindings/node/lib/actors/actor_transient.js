// Fields that are declared and not stored. `index = transient(() => new Map())` gives the field its value, so the class
// also works without a host. A host finds these fields once, by the identity of their values in a sample object.
'use strict';

const { shared } = require('../base/shared.js');

/** @type {{ values: unknown[] | undefined }} set while a sample is constructed */
const sampling = shared('transients', () => ({ values: undefined }));

/** @type {<T>(values: unknown[] | undefined, work: () => T) => T} */
function collecting(values, work) {
  const outer = sampling.values;
  sampling.values = values;
  try {
    return work();
  } finally {
    sampling.values = outer;
  }
}

/** @type {typeof import('../index.js').transient} */
function transient(make) {
  if (typeof make !== 'function') throw new TypeError('transient takes a function, such as () => new Map()');
  if (!sampling.values) return make();
  const made = collecting(undefined, make);
  const value = Object(made) === made ? made : Object(made ?? {});  // a scalar has no identity
  sampling.values.push(value);
  return value;
}

/** @type {<T>(construct: () => T) => [sample: T, transients: unknown[]]} */
function withTransients(construct) {
  /** @type {unknown[]} */
  const values = [];
  return [collecting(values, construct), values];
}

module.exports = { transient, withTransients };
