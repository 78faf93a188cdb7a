#!/usr/bin/env node
// Builds the addon, and the engine when there is none yet; npm runs it as the install script.
//
//   ASPEN_LIB_DIR=DIR   use DIR/libaspen.so and DIR/../bin/aspen instead of building the engine
//   CXX, CMAKE          the compiler (default: see cmake/find-compiler) and cmake to use
//
// The Node-API headers come from npm packages, so node-gyp is not needed. The
// result, build/aspen.node with libaspen.so beside it, finds the engine by its own place ($ORIGIN).
'use strict';

const { spawn, spawnSync } = require('node:child_process');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');

const root = path.resolve(__dirname, '..', '..');
const out = path.join(__dirname, 'build');
const scratch = path.join(root, 'build', 'npm');

function fail(message) {
  console.error(`aspen: ${message}`);
  process.exit(1);
}

function run(command, args) {
  console.log(`aspen: ${command} ${args.join(' ')}`);
  const { status, error } = spawnSync(command, args, { stdio: 'inherit' });
  if (error) fail(`cannot run ${command}: ${error.message}`);
  if (status !== 0) fail(`${command} failed (exit ${status}); scripts/setup installs what a build needs`);
}

const works = (command) => spawnSync(command, ['--version'], { stdio: 'ignore' }).status === 0;

// The script reports its own errors.
function runBuildEngine(argument) {
  const { status, error } = spawnSync('bash', [path.join(root, 'scripts', 'build-engine'), argument], { stdio: 'inherit' });
  if (error) fail(`cannot run bash: ${error.message}`);
  if (status !== 0) process.exit(1);
}

// Builds libaspen.so and returns the directory it is in.
function buildEngine() {
  runBuildEngine(scratch);
  return path.join(scratch, 'lib');
}

// Puts the engine into `out` under its soname, and the command beside it.
function copyEngine(from) {
  const library = path.join(from, 'libaspen.so');
  if (!fs.existsSync(library)) fail(`there is no ${library}`);
  fs.copyFileSync(library, path.join(out, 'libaspen.so.0'));
  for (const plugin of fs.readdirSync(from).filter((name) => /^(libaspen_dht|aspen-\w+)\.so$/.test(name))) {
    fs.copyFileSync(path.join(from, plugin), path.join(out, plugin));
  }
  const simulator = path.join(from, 'libaspen_sim.so');
  if (fs.existsSync(simulator)) fs.copyFileSync(simulator, path.join(out, 'libaspen_sim.so.0'));
  const command = path.join(from, '..', 'bin', 'aspen');
  if (fs.existsSync(command)) fs.copyFileSync(command, path.join(out, 'aspen'));
}

// The directory of a dependency. `npm install PATH` links a checkout without installing its dependencies.
function dependency(name) {
  try {
    return path.dirname(require.resolve(`${name}/package.json`));
  } catch {
    const directory = path.join(scratch, 'node_modules', name);
    if (fs.existsSync(directory)) return directory;
    const { dependencies } = require('../../package.json');
    fs.mkdirSync(scratch, { recursive: true });
    fs.writeFileSync(path.join(scratch, 'package.json'), JSON.stringify({ dependencies }));
    run('npm', ['install', '--prefix', scratch, '--global=false', '--ignore-scripts', '--no-audit', '--no-fund']);
    return directory;
  }
}

// Runs compiler commands, one per core at a time. CCACHE_BASEDIR lets installs in different projects share objects.
function compileAll(commands) {
  const options = { stdio: 'inherit', cwd: root, env: { ...process.env, CCACHE_BASEDIR: path.dirname(root) } };
  const work = async () => {
    while (commands.length > 0) {
      const [command, ...args] = commands.shift();
      const child = spawn(command, args, options);
      child.on('error', (error) => fail(`cannot run ${command}: ${error.message}`));
      const status = await new Promise((resolve) => child.on('exit', resolve));
      if (status !== 0) fail(`${command} failed (exit ${status}); scripts/setup installs what a build needs`);
    }
  };
  return Promise.all(Array.from({ length: os.availableParallelism() }, work));
}

async function buildAddon() {
  const sources = path.join(__dirname, 'src');
  // node-addon-api names its directory relative to where it is run from; its headers lie beside package.json.
  const addonApi = dependency('node-addon-api');
  const nodeApi = path.join(dependency('node-api-headers'), 'include');
  const found = spawnSync('sh', [path.join(root, 'cmake', 'find-compiler')], { encoding: 'utf8' }).stdout;
  const compiler = process.env.CXX || found.split('\n')[0] || 'c++';
  const compile = [
    ...(works('ccache') ? ['ccache'] : []), compiler,
    // The light level of cmake/compile_time.cmake: the addon only converts values.
    ...(compiler.includes('clang') ? ['-O1', '-mllvm', '-inline-threshold=25', '-mllvm', '-inlinehint-threshold=25'] : ['-O2']),
    '-std=c++17', '-fPIC', '-pthread', '-fvisibility=hidden', '-Wall', '-Wextra',
    '-DNAPI_VERSION=8', '-DNODE_ADDON_API_DISABLE_CPP_EXCEPTIONS', '-DNODE_ADDON_API_DISABLE_DEPRECATED',
    // In a worker that is being terminated nothing can be thrown; without this the whole process would abort.
    '-DNODE_API_SWALLOW_UNTHROWABLE_EXCEPTIONS',
    '-isystem', nodeApi, '-isystem', addonApi,
    '-I', path.join(root, 'capi', 'include'),
  ];
  const names = fs.readdirSync(sources).filter((name) => name.endsWith('.cc'));
  const objects = names.map((name) => path.join(out, `${name}.o`));
  console.log(`aspen: compiling ${names.length} files with ${compile.join(' ')}`);
  await compileAll(names.map((name, i) => [...compile, '-c', path.join(sources, name), '-o', objects[i]]));
  run(compiler, [
    '-shared', '-pthread', ...objects,
    '-o', path.join(out, 'aspen.node'), '-L', out, '-l:libaspen.so.0', '-Wl,-rpath,$ORIGIN', '-s',
  ]);
  for (const object of objects) fs.rmSync(object);
  if (!fs.existsSync(path.join(out, 'libaspen_sim.so.0'))) return;
  // It has the engine's soname. So once it is loaded, aspen.node and all plug-ins bind to the simulation library.
  const object = path.join(out, 'simulation.o');
  await compileAll([[...compile, '-c', path.join(sources, 'simulation', 'addon.cc'), '-o', object]]);
  run(compiler, [
    '-shared', object, '-o', path.join(out, 'simulation.node'), '-Wl,-soname,libaspen.so.0',
    '-L', out, '-l:libaspen_sim.so.0', '-Wl,-rpath,$ORIGIN', '-s',
  ]);
  fs.rmSync(object);
}

if (process.platform !== 'linux') fail(`there is no engine for ${process.platform} yet, only for linux`);
runBuildEngine('--check');
const installed = root.split(path.sep).includes('node_modules');
// For a git URL, npm runs this script in a temporary clone, discards the result, and runs it again once installed.
if (process.env._PACOTE_NO_PREPARE_ && !installed) process.exit(0);
const engine = process.env.ASPEN_LIB_DIR ? path.resolve(process.env.ASPEN_LIB_DIR) : buildEngine();
fs.rmSync(out, { recursive: true, force: true });
fs.mkdirSync(out, { recursive: true });
copyEngine(engine);
// An installed package keeps only the result.
if (installed) {
  fs.rmSync(path.join(root, 'build'), { recursive: true, force: true });
}
buildAddon().then(() => console.log(`aspen: built ${path.join(out, 'aspen.node')}`));
