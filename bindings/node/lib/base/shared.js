// What all loads of the package in one thread have in common. Test runners and reloaders evaluate its modules again, and
// a project can have two copies of it.
'use strict';

/**
 * The value that the first load made. Copies of other releases use it too, so a new shape needs a new name.
 * @type {<T>(name: string, make: () => T) => T}
 */
function shared(name, make) {
  const key = Symbol.for(`aspen.${name}`);
  if (!(key in process)) Object.defineProperty(process, key, { value: make(), configurable: true });
  return Reflect.get(process, key);
}

/**
 * Makes `instanceof` accept the instances that another load has made.
 * @param {Record<string, Function>} classes
 */
function shareClasses(classes) {
  for (const [name, Class] of Object.entries(classes)) {
    const mark = Symbol.for(`aspen.${name}`);
    Object.defineProperty(Class.prototype, mark, { value: true });
    /** @type {(this: Function, value: any) => boolean} */
    const hasInstance = function (value) {
      return this === Class ? value?.[mark] === true : Function.prototype[Symbol.hasInstance].call(this, value);
    };
    Object.defineProperty(Class, Symbol.hasInstance, { value: hasInstance, configurable: true, writable: true });
  }
}

module.exports = { shareClasses, shared };
