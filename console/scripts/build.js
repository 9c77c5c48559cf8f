// Builds the console: node scripts/build.js DIRECTORY [--dev]
// The output depends only on the sources and on package-lock.json.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';
import { fontFiles } from './fonts.js';
import { licenses } from './licenses.js';

const firstLoadLimit = 600_000; // bytes, compressed
const [directory = 'build', flag] = process.argv.slice(2);
const dev = flag === '--dev';

/**
 * Leaves out Cloudscape's loader of translations, which would add a file for each language.
 * @type {import('esbuild').Plugin}
 */
const englishOnly = {
  name: 'english-only',
  setup(bundler) {
    const contents = 'export const importMessages = undefined;';
    bundler.onLoad({ filter: /components[\\/]i18n[\\/]dynamic\.js$/ }, () => ({ contents }));
  },
};

const { metafile, outputFiles } = await build({
  entryPoints: ['src/main.tsx'],
  outdir: 'assets',
  entryNames: '[name]-[hash]',
  chunkNames: '[name]-[hash]',
  assetNames: '[name]-[hash]',
  bundle: true,
  splitting: true,
  format: 'esm',
  target: ['chrome111', 'firefox115', 'safari16.4'],
  minify: true,
  keepNames: dev,
  legalComments: 'none', // licenses.txt has them
  define: { 'process.env.NODE_ENV': '"production"' },
  preserveSymlinks: true,
  plugins: [fontFiles, englishOnly],
  metafile: true,
  write: false,
  logLevel: 'warning',
});

/**
 * Adds a file and everything that it imports statically to a set.
 * @param {string} name
 * @param {Set<string>} found
 */
function withImports(name, found = new Set()) {
  found.add(name);
  for (const { path: imported, kind, external } of metafile.outputs[name]?.imports ?? []) {
    if (kind !== 'dynamic-import' && !external && imported in metafile.outputs && !found.has(imported)) {
      withImports(imported, found);
    }
  }
  return found;
}

/** @param {string} source */
function outputOf(source) {
  const found = Object.entries(metafile.outputs).find(([, output]) => output.entryPoint === source);
  if (!found) throw new Error(`${source} is not an entry point`);
  return { script: found[0], styles: found[1].cssBundle ?? '' };
}

const main = outputOf('src/main.tsx');

function indexPage() {
  const preloaded = [...withImports(main.script)].slice(1);
  const tags = [
    `<link rel="stylesheet" href="${main.styles}" />`,
    `<script type="module" src="${main.script}"></script>`,
    ...preloaded.map((name) => `<link rel="modulepreload" href="${name}" />`),
  ];
  return readFileSync('src/index.html', 'utf8').replace('<!-- assets -->', tags.join('\n    '));
}

/** @type {Map<string, Uint8Array | string>} */
const files = new Map();
for (const file of outputFiles) {
  const name = path.relative('.', file.path).replaceAll(path.sep, '/');
  // The main style sheet already includes the styles of the pages that are loaded on demand.
  if (!name.endsWith('.css') || name === main.styles) files.set(name, file.contents);
}
files.set('index.html', indexPage());
files.set('icon.svg', readFileSync('src/icon.svg'));
files.set('licenses.txt', licenses(Object.keys(metafile.inputs)));

// The first load is the sign-in page with all fonts.
const first = new Set(['index.html', 'icon.svg', ...withImports(main.script), ...withImports(main.styles)]);
const size = [...first].reduce((sum, name) => sum + gzipSync(files.get(name) ?? '').length, 0);
console.log(`${files.size} files; the first load is ${Math.ceil(size / 1000)} KB compressed`);
if (size > firstLoadLimit) throw new Error(`the first load exceeds ${firstLoadLimit / 1000} KB`);

for (const name of ['assets', ...files.keys()]) rmSync(path.join(directory, name), { recursive: true, force: true });
mkdirSync(path.join(directory, 'assets'), { recursive: true });
for (const [name, contents] of files) writeFileSync(path.join(directory, name), contents);
