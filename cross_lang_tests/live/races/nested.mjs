// Two tests that fail, for ../test_races.py.
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { simulate } from 'aspen/simulation';

describe('a suite', () => {
  for (const name of ['first', 'second']) {
    test(name, (t) => simulate(t, async () => assert.fail(`${name} went wrong`), { members: 1 }));
  }
});
