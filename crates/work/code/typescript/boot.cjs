// Starts a robot's process. The first line of the input has the sources of the package, which Node.js then imports
// from memory. This file must also parse in old versions of Node.js, so that it can refuse them.
'use strict';

const fs = require('fs');
const crypto = require('crypto');
const modules = require('module');
const PACKAGE = 'fleet-workflows:/';
const CACHED_MS_MAX = 30 * 24 * 60 * 60 * 1000;
let isCacheCleaned = false;

/** The input up to the end of its first line, or a little further. */
function readFirstLine() {
  const chunks = [];
  for (;;) {
    const buffer = Buffer.allocUnsafe(1 << 16);
    const chunk = buffer.subarray(0, fs.readSync(0, buffer));
    if (chunk.length === 0) process.exit(0);
    chunks.push(chunk);
    if (chunk.includes(10)) return Buffer.concat(chunks);
  }
}

/**
 * The result of `access`, unless the system refuses it. A home folder may be read-only, as in a container, and another
 * process may remove an entry. Then only a start is slower.
 * @template T
 * @param {() => T} access
 */
function tryCache(access) {
  try {
    return access();
  } catch (error) {
    if (!(error instanceof Error && 'syscall' in error)) throw error;
    return undefined;
  }
}

/** The folder of all caches, by the same rule as in `src/robot/libraries.ts`. */
function cacheFolder() {
  const { HOME, XDG_CACHE_HOME = '' } = process.env;
  if (process.getBuiltinModule('node:path').isAbsolute(XDG_CACHE_HOME)) return `${XDG_CACHE_HOME}/fleet-workflows`;
  return HOME ? `${HOME}/.cache/fleet-workflows` : undefined;
}

/**
 * Removes old entries, once per process. One that is still in use is made again, so a read need not record its time.
 * @param {string} folder
 */
function cleanCache(folder) {
  if (isCacheCleaned) return;
  isCacheCleaned = true;
  for (const name of fs.readdirSync(folder)) {
    const path = `${folder}/${name}`;
    tryCache(() => {
      if (Math.abs(Date.now() - fs.statSync(path).mtimeMs) > CACHED_MS_MAX) fs.unlinkSync(path);
    });
  }
}

/**
 * Replaces the types in `source` with spaces. Starting the stripper takes longer than starting Node.js, so the results
 * are cached by digest.
 * @param {string} source
 * @param {string} sourceUrl names the file in a syntax error
 */
function strip(source, sourceUrl) {
  const cache = cacheFolder();
  const folder = `${cache}/stripped`;
  const path = `${folder}/${crypto.hash('sha256', process.version + source)}`;
  const isCached = cache !== undefined;
  const cached = (isCached && tryCache(() => fs.readFileSync(path, 'utf8'))) || '';
  if (cached.endsWith('\n// end')) return cached;
  const emitWarning = process.emitWarning;
  let code;
  try {
    process.emitWarning = () => {}; // It would warn in each job's log that the function is experimental.
    code = modules.stripTypeScriptTypes(source, { sourceUrl });
  } finally {
    process.emitWarning = emitWarning;
  }
  code = `${code.slice(0, code.lastIndexOf('//# sourceURL='))}\n// end`;
  if (!isCached) return code;

  tryCache(() => {
    const partial = `${path}.${Math.random()}`;
    fs.mkdirSync(folder, { recursive: true, mode: 0o700 });
    cleanCache(folder);
    fs.writeFileSync(partial, code);
    fs.renameSync(partial, path);
  });
  return code;
}

function boot() {
  const received = readFirstLine();
  if (Number.parseInt(process.versions.node, 10) < 26) {
    const detail = `TypeScript workflows need Node.js 26 or later, but \`node\` is ${process.version}`;
    const error = { title: 'Unsupported Node.js', detail, final: true };
    fs.writeSync(1, `\x1e${JSON.stringify({ type: 'failed', error })}\n`);
    return;
  }
  const end = received.indexOf(10);
  const first = JSON.parse(received.toString('utf8', 0, end));
  modules.registerHooks({
    resolve(specifier, { parentURL = '' }, next) {
      const isOurs = (specifier.startsWith('.') ? parentURL : specifier).startsWith(PACKAGE);
      return isOurs ? { url: new URL(specifier, parentURL).href, shortCircuit: true } : next(specifier);
    },
    load(url, _, next) {
      if (!url.startsWith(PACKAGE)) return next(url);
      return { format: 'module', source: strip(first.sdk[url.slice(PACKAGE.length)], url), shortCircuit: true };
    },
  });
  import(`${PACKAGE}robot/main.ts`).then(({ main }) => main(first, received.subarray(end + 1), strip));
}

boot();
