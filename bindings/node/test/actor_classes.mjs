// Makes the source of random actor classes, from the forms of fields that people write.
import { inspect } from 'node:util';

import { transient } from 'aspen';
import ts from 'typescript';
import { z } from 'zod';

export function seeded(seed) {
  let state = Math.imul(seed + 1, 0x9e3779b1);
  const below = (count) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * count);
  };
  return { below, pick: (list) => list[below(list.length)] };
}

// `@` is the field and `n` the call's argument. A change in `kept` must succeed, and one in `risky` may be refused.
// `type` and `zod` declare the field, and a `typed` value is kept only if it is declared.
const VALUES = [
  { initial: '5', type: "'integer'", zod: 'z.int().min(0)', kept: ['@ = n', '@ = 0'], risky: ['@ = -1', '@ = "5"', '@ = NaN'] },
  { initial: '0.5', type: "'number'", zod: 'z.number()', kept: ['@ = n / 3', '@ = -0', '@ = 1e300'], risky: ['@ = 1 / 0'] },
  { initial: 'true', type: "'boolean'", zod: 'z.boolean()', kept: ['@ = !@'], risky: ['@ = null', '@ = () => n'] },
  { initial: '"WELCOME"', type: "'string'", zod: 'z.string().trim()', kept: ['@ = ""', '@ = "é" + n'], risky: ['@ = " a"', '@ = "\\ud800"'] },
  { initial: '"WELCOME"', optional: true, type: "'string'", zod: 'z.string().nullish()', kept: ['@ = undefined', '@ = null', 'delete @', '@ = "a"'] },
  { initial: '7', optional: true, type: "'integer'", zod: 'z.int().default(7)', kept: ['@ = undefined', 'delete @', '@ = n'] },
  { initial: 'undefined', optional: true, type: "'integer'", zod: 'z.int().optional()', kept: ['@ = undefined', '@ = n'] },
  {
    initial: '[1]', type: "['integer']", zod: 'z.array(z.int()).max(99)', kept: ['@.push(n)', '@.pop()', '@ = []'],
    risky: ['@.push(undefined)', '@[@.length + 1] = n', '@.label = n', '@.push(@)', '@.push(new Date(n))'],
  },
  {
    initial: '{ a_b: 1 }', type: "{ '*': 'integer' }", zod: 'z.record(z.string(), z.int())', kept: ['@.aB = n', 'delete @.a_b', '@ = {}'],
    risky: ['@[Symbol.for("s")] = n', 'Object.defineProperty(@, "h", { value: n, configurable: true })', '@.big = BigInt(n)'],
  },
  {
    initial: '{ zipCode: 1, lines: [] }', type: "{ zipCode: 'integer', lines: ['string'] }",
    zod: 'z.object({ zipCode: z.int(), lines: z.array(z.string()) })', kept: ['@.zipCode = n', '@.lines.push("a")'],
    risky: ['@.extra = n', 'delete @.zipCode', '@ = { lines: [], get zipCode() { return this.lines.length; } }'],
  },
  { initial: 'new Date(0)', typed: true, type: "'instant'", zod: 'z.coerce.date()', kept: ['@.setTime(n)', '@ = new Date(n)'], risky: ['@.setTime(NaN)'] },
  { initial: '1n', typed: true, type: "'bigint'", zod: 'z.coerce.bigint()', kept: ['@ = BigInt(n)', '@ = 2n ** 70n'], risky: ['@ = n'] },
  { initial: 'Buffer.from("a")', typed: true, type: "'bytes'", kept: ['@[0] = n', '@ = Buffer.alloc(n)'], risky: ['@ = "text"'] },
  { initial: 'new Set([1])', typed: true, type: '(list) => new Set(list)', kept: ['@.add(n)', '@.clear()'], risky: ['@.add(new Date(n))'] },
  { initial: 'new Map([[1, 2]])', typed: true, type: '(list) => new Map(list)', kept: ['@.set(n, n)', '@.delete(1)'], risky: ['@.set(n, 1n)'] },
  { initial: 'new Money(1)', typed: true, type: '({ cents }) => new Money(cents)', kept: ['@.cents += n'], risky: ['@.note = n', '@ = { cents: n }'] },
  { initial: 'new Meter(1)', typed: true, type: '(count) => new Meter(count)', kept: ['@.add(n)'] },
];

const PRELUDE = `
  class Money { constructor(cents) { this.cents = cents; } }
  class Meter { #count; constructor(count) { this.#count = count; } add(n) { this.#count += n; } toJSON() { return this.#count; } }`;

// Where a field lives. A `risky` place may be refused, and `fixed` ones cannot be deleted.
const PLACES = [
  ...Array(5).fill((name, value) => ({ member: `${name} = ${value};` })),
  (name, value) => ({ construct: `this.${name} = ${value};` }),
  (name, value) => ({ before: `const ${name} = ${value};`, member: `${name} = ${name};` }),
  (name, value) => ({ before: `const ${name} = { ${name}: ${value} };`, construct: `Object.assign(this, ${name});` }),
  (name, value) => ({ after: `Actor.prototype.${name} = ${value};`, dataOnly: true, undeclared: true }),
  (name, value) => ({
    member: `_${name} = ${value}; get ${name}() { return this._${name}; } set ${name}(value) { this._${name} = value; }`,
    stored: `_${name}`, fixed: true,
  }),
  (name, value) => ({
    construct: `Object.defineProperty(this, '${name}', { value: ${value}, writable: true });`, fixed: true, dataOnly: true, undeclared: true,
  }),
  (name, value, { pick }) => ({ risky: true, fixed: true, undeclared: true, ...pick([
    { member: `#${name} = ${value};`, field: `this.#${name}` },
    { member: `#${name} = ${value};`, field: `this.#${name}`, compiled: true },
    { before: `const ${name} = Symbol('${name}');`, member: `[${name}] = ${value};`, field: `this[${name}]` },
    { construct: `let ${name} = ${value}; Object.defineProperty(this, '${name}', { get: () => ${name}, set(to) { ${name} = to; } });` },
  ]) }),
];

// What a class keeps beside its field `name`, which is `@`. `read` is shown with the fields. Only the 0.5 defaults know these.
const EXTRAS = [
  ...Array(4).fill(() => ({})),
  (name) => ({ member: `get ${name}Text() { return show(@); }`, read: `this.${name}Text` }),
  (name) => ({ member: `${name}Text = transient(() => '');`, onLoad: `this.${name}Text = show(@);`, read: `this.${name}Text` }),
  (name) => ({ member: `${name}Index = transient(() => new Map());`, onLoad: `this.${name}Index.set(0, @);`, read: `this.${name}Index` }),
  (name) => ({ member: `${name}Reader = transient(() => () => @);`, read: `this.${name}Reader()` }),
  (name) => ({ member: `${name}First = null;`, read: `this.${name}First`, onChange: `this.${name}First ??= show(@);` }),
  (name, { pick }) => ({ risky: true, ...pick([
    { onChange: `this.${name}Cache ??= show(@);`, read: `this.${name}Cache` },
    { member: `${name}Text = '';`, onLoad: `this.${name}Text = show(@);`, read: `this.${name}Text` },
    { member: `${name}Reader = () => @;`, read: `this.${name}Reader()` },
  ]) }),
];

function withExtra(random, field) {
  const extra = random.pick(EXTRAS)(field.name, random);
  const code = (part) => extra[part]?.replaceAll('@', field.field) ?? '';
  const risky = Boolean(field.risky || extra.risky || field.undeclared || field.hasNoJson);
  return {
    ...field, risky, member: `${field.member ?? ''} ${code('member')}`, onLoad: code('onLoad'), onChange: code('onChange'),
    field: `[${field.field}, ${code('read')}]`, changes: field.changes.map((change) => ({ ...change, risky: risky || change.risky })),
  };
}

function randomField(random, name, style, places) {
  const value = random.pick(VALUES);
  const place = random.pick(places)(name, value.initial, random);
  const declared = style !== 'none' && !place.undeclared && value[style] !== undefined && random.below(8) > 0;
  // An instance of a class in such a place is a service, which is not stored.
  if (place.dataOnly && /Money|Meter/.test(value.initial)) return randomField(random, name, style, places);
  if (value.typed && !declared && random.below(4) > 0) return randomField(random, name, style, places);
  const field = place.field ?? `this.${name}`;
  const risky = Boolean(place.risky || (value.typed && !declared));
  const changes = [...value.kept, ...value.risky ?? []].filter((code) => !(place.fixed && code === 'delete @'))
    .map((code) => ({ name, code: code.replaceAll('@', field), risky: risky || !value.kept.includes(code) }));
  const key = `${place.stored ?? name}${value.optional && style === 'type' ? '?' : ''}`;
  const hasNoJson = value.initial.includes('Money');
  return { ...place, name, field, risky, hasNoJson, changes, declaration: declared ? `'${key}': ${value[style]},` : '' };
}

// `define()` evaluates the module anew, as another process would. The method `changeN` makes `changes[N]`.
// A class for `declared` state also has hooks, caches and transient fields, and ordinary fields more often.
export function randomClass(random, declared = false) {
  const style = random.pick(['none', 'type', 'zod']);
  const fields = Array.from({ length: 1 + random.below(4) }, (_, index) => {
    if (!declared) return randomField(random, `field${index}Name`, style, PLACES);
    return withExtra(random, randomField(random, `field${index}Name`, style, [...PLACES, ...Array(24).fill(PLACES[0])]));
  });
  const rebuild = declared ? 'this._rebuild();' : '';
  const all = (part) => fields.map((field) => field[part] ?? '').join('\n');
  const changes = fields.flatMap((field) => field.changes);
  const schema = { none: 'undefined', type: `{ ${all('declaration')} }`, zod: `z.object({ ${all('declaration')} })` }[style];
  let source = `${PRELUDE}
    ${all('before')}
    class Actor {
      static schema = ${schema};
      ${all('member')}
      constructor() { ${all('construct')} }
      ${declared ? `onLoad() { ${all('onLoad')} } _rebuild() { ${all('onChange')} this.onLoad(); }` : ''}
      read() { return show([${fields.map(({ field }) => field)}]); }
      ${changes.map(({ code }, index) => `change${index}(n) { ${code}; ${rebuild} return this.read(); }`).join('\n')}
    }
    ${all('after')}`;
  if (fields.some((field) => field.compiled)) source = compile(source);
  const define = () => new Function('z', 'show', 'transient', `'use strict'; ${source}; return Actor;`)(z, show, transient);
  return { source, fields, changes, define };
}

export const compile = (source) => ts.transpile(source, { target: ts.ScriptTarget.ES2020 });

// Everything that a method could observe in a value, but the order of fields.
function show(value, depth = 0) {
  if (typeof value !== 'object' || value === null) return inspect(value);
  if (depth > 4) return 'deep';
  const contents = value.toJSON ? value.toJSON() : value instanceof Map || value instanceof Set ? [...value] : null;
  const members = Reflect.ownKeys(value).map((key) => `${String(key)}: ${show(value[key], depth + 1)}`).sort();
  return `${value.constructor.name}(${show(contents, depth + 1)}) { ${members.join(', ')} }`;
}
