/* global afterAll, afterEach, beforeAll, expect, jest, test */
const aspen = require('aspen');
const useFeatures = require('./features.cjs');

let node;
beforeAll(async () => void (node = await aspen.connect()));
afterEach(() => void jest.useRealTimers().restoreAllMocks());
afterAll(() => node.close());

test('the service from globalSetup answers every load', async () => {
  jest.resetModules();
  const other = await require('aspen').connect();
  for (let i = 0; i < 10; i++) expect(await [node, other][i % 2].call('stub.echo', { i })).toStrictEqual({ i });
  await other.close();
});

test('features', () => useFeatures(node));

test('features with fake timers', () => jest.useFakeTimers() && useFeatures(node));

test('error classes', async () => {
  for (const Class of [aspen.AspenError, Error]) await expect(node.kv.put('', '')).rejects.toBeInstanceOf(Class);
});

test('spies on every method of every namespace', () => {
  for (const place of [() => node, () => node.store('')]) {
    const names = Object.getOwnPropertyNames(place()).filter((name) => typeof place()[name] === 'object');
    expect(names).toContain('jobs');
    for (const name of names) {
      const methods = Object.getOwnPropertyNames(Object.getPrototypeOf(place()[name]));
      for (const method of methods.filter((one) => typeof place()[name][one] === 'function')) {
        jest.spyOn(place()[name], method).mockReturnValue(method);
        expect(place()[name][method]()).toBe(method);
      }
    }
  }
});

test('an automatic mock', () => expect(jest.createMockFromModule('aspen').connect()).toBeUndefined());
