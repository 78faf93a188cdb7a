// The compiled addon, one instance per environment (main thread or worker).
'use strict';

const { shared } = require('./base/shared.js');

function load() {
  const path = require('node:path');  // in here, because it fails in a bundle that is an ES module
  const file = path.join(__dirname, '..', 'build', 'aspen.node');

  // A program that imports aspen/simulation gets the simulation library. The modules of an import graph are all in the
  // cache before the first one runs, so the order of the imports does not matter.
  const simulated = require.resolve('./simulated/index.js') in require.cache ? require('./simulated/patches.js') : undefined;

  const native = shared(file, () => {
    try {
      const addon = require(file);
      // Cleanup hooks do not run at process.exit(): nodes are closed here, so that leadership is handed on and
      // directories are released whichever way a program ends.
      const { handOverAtExit } = require('./daemons/daemon_exit.js');
      require('./base/exit.js').closeAtExit(() => {
        handOverAtExit();
        addon.shutDown();
      });
      return addon;
    } catch (error) {
      throw new Error(`aspen: cannot load ${file}: ${error.message}. ${remedy()}`, { cause: error });
    }
  });
  simulated?.install(native);
  return native;
}

function remedy() {
  const other = Object.keys(require.cache).find((file) => file.endsWith('/aspen.node'));
  return other
    ? `A process has one engine, and ${other} has loaded its own. Install one release of aspen, or load the newest first.`
    : 'It is built by the install script (npm rebuild aspen), which npm must be allowed to run.';
}

try {
  module.exports = load();
} catch (error) {
  if (module.filename?.endsWith('/native.js')) throw error;
  throw new Error('aspen has a native addon, so it cannot be bundled. Mark the package as external: --external:aspen in ' +
    'esbuild, `externals` in webpack, `ssr.external` in Vite, `serverExternalPackages` in Next.js.', { cause: error });
}
