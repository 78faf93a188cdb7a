// usage: node build.mjs PACKAGES OUTPUT.c
// Bundles the page with the npm packages in the folder PACKAGES, and writes its files as a C table.
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, extname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const here = dirname(fileURLToPath(import.meta.url));
const modules = resolve(process.argv[2], 'node_modules');
/** @type {Record<string, string>} */
const TYPES = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.txt': 'text/plain; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.woff2': 'font/woff2',
};

/** @type {{ outputFiles: { path: string, contents: Uint8Array }[] }} */
const { outputFiles } = createRequire(`${modules}/`)('esbuild').buildSync({
  absWorkingDir: here,
  entryPoints: ['main.tsx'],
  nodePaths: [modules],
  tsconfigRaw: { compilerOptions: { jsx: 'react-jsx', jsxImportSource: 'preact' } },
  loader: { '.woff2': 'file', '.svg': 'file' },
  entryNames: '[name]-[hash]',
  outdir: '/assets',
  format: 'esm',
  target: 'es2022',
  legalComments: 'none',
  bundle: true,
  minify: true,
  write: false,
});

const page = readFileSync(join(here, 'index.html'), 'utf8').replace(
  /\{(\.\w+)\}/g,
  (_, suffix) => outputFiles.find((file) => file.path.endsWith(suffix))?.path ?? '',
);
const licences = Object.entries(JSON.parse(readFileSync(join(here, 'package.json'), 'utf8')).dependencies)
  .map(([name, version]) => `==== ${name} ${version} ====\n\n${readFileSync(join(modules, name, 'LICENSE'), 'utf8')}`)
  .join('\n\n');
writeFileSync(join(dirname(process.argv[3]), 'licenses.txt'), licences);
const files = [
  { path: '/index.html', contents: Buffer.from(page) },
  { path: '/licenses.txt', contents: Buffer.from(licences) },
  ...outputFiles,
];

const arrays = files.map((file, i) => `static const unsigned char file_${i}[] = {${file.contents.join(',')}};`);
const rows = files.map((file, i) => `{"${file.path}", "${TYPES[extname(file.path)]}", file_${i}, sizeof file_${i}},`);
writeFileSync(
  process.argv[3],
  `#include <stddef.h>
${arrays.join('\n')}
const struct { const char* path; const char* type; const unsigned char* data; size_t size; } console_assets[] = {
${rows.join('\n')}
{NULL, NULL, NULL, 0}};
`,
);
