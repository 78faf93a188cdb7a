// When nodes close at exit. Clients close after the program's own listeners of `exit`, which may still publish. A program
// that has opened a data directory closes first, because its listeners may copy, remove or reopen that.
'use strict';

const { shared } = require('./shared.js');

const exiting = shared('exiting', () => ({ closesFirst: false }));

/** @type {(finish: () => void) => void} */
function closeAtExit(finish) {
  const listener = () => {
    if (process.listeners('exit').at(-1) === listener) return finish();
    // One was added in this very turn. process.exit() calls `reallyExit` after all of them.
    const reallyExit = Reflect.get(process, 'reallyExit');
    Reflect.set(process, 'reallyExit', (/** @type {number} */ code) => {
      finish();
      reallyExit.call(process, code);
    });
  };
  process.on('exit', () => exiting.closesFirst && finish());
  // The mark keeps two copies of the package from overtaking each other for ever.
  process.on('exit', Object.assign(listener, { closesAspen: true }));
  process.on('newListener', (event, added) => {
    if (event !== 'exit' || 'closesAspen' in added) return;
    void Promise.resolve().then(() => process.off('exit', listener).on('exit', listener));
  });
}

module.exports = { closeAtExit, exiting };
