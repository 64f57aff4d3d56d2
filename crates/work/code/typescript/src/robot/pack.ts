// Collects the files of a program without running it: the main file, the local modules that it imports, and what
// the nearest `package.json` adds. An import that would fail on a robot is refused here.

import { existsSync, globSync, readFileSync, statSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { basename, dirname, join, posix, relative, resolve, sep } from 'node:path';
import { UsageError, warn } from '../errors.ts';
import type { Files } from '../protocol.ts';
import { located, placeInHeader } from './diagnosis.ts';
import { findImports } from './imports.ts';
import { compile, MODULE, PACKAGE_NAME, PROJECT_MARK, type Strip } from './load.ts';
import { asksForProject, lockedFiles, type Manifest, parseManifest, warnAboutLostSettings } from './manifest.ts';
import { candidates, localTarget, sourceOf } from './resolution.ts';
import { hasExactCase, storedName } from './windows.ts';

const IS_WINDOWS = process.platform === 'win32';
/** The CommonJS that `tsc` writes, which no robot can load. */
const COMMON_JS = /^Object.defineProperty\(exports, "__esModule"/m;

interface Packed {
  main: string;
  files: Files;
  image?: string;
}

/** The files of the program whose main file is at `path`. */
export function pack(path: string, strip: Strip): Packed {
  const folder = dirname(resolve(path));
  const name = IS_WINDOWS ? storedName(folder, basename(path)) : basename(path);
  if (!MODULE.test(name)) throw new UsageError(`the name of ${name} must end in .ts, .mts, .js or .mjs`);
  if (!isFile(folder, name)) throw new UsageError(`there is no file ${path}`);

  const root = projectRoot(folder) ?? folder;
  if (!asksForProject(reader(root))) {
    try {
      return packScript(folder, name, strip);
    } catch {
      // The problem is reported if it remains in the project.
    }
  }

  const main = relative(root, join(folder, name)).replaceAll(sep, '/');
  const manifest = { ...parseManifest(reader(root)('package.json')), isProject: true };
  const files = { ...collect(root, main, manifest, strip), ...lockedFiles(manifest, reader(root)) };
  return { main, files: { ...files, [PROJECT_MARK]: '{}' }, image: manifest.image };
}

/** Packs by the rules of earlier releases, because a deployed version never changes. */
function packScript(folder: string, main: string, strip: Strip): Packed {
  const manifest = parseManifest(reader(folder)('package.json'));
  const locked = lockedFiles(manifest, reader(folder));
  const files = { ...collect(folder, main, manifest, strip), ...locked };
  if ('package.json' in locked) warnAboutLostSettings(manifest, npmrcOfScript(folder));
  for (const name of Object.keys(files)) {
    const source = sourceOf(name);
    if (source === name || name === main || !isFile(folder, source)) continue;
    const advice = `import ${source}, or set \`fleet.project\` to true in package.json, and deploy a new version`;
    warn(`the program uses ${name}, which may be older than ${source}; ${advice}`);
  }
  return { main, files, image: manifest.image };
}

/** Earlier releases did not read this file, so it must not fail the packing. */
function npmrcOfScript(folder: string): string | undefined {
  try {
    return reader(folder)('.npmrc');
  } catch (error) {
    warn(`robots ignore .npmrc, which cannot be read: ${(error as Error).message}`);
    return undefined;
  }
}

function reader(folder: string): (name: string) => string | undefined {
  return (name) => (isFile(folder, name) ? readText(folder, name) : undefined);
}

function projectRoot(folder: string): string | undefined {
  if (isFile(folder, 'package.json')) return folder;
  return dirname(folder) === folder ? undefined : projectRoot(dirname(folder));
}

/** Reads `main`, the listed files, and all files that they import. */
function collect(root: string, main: string, manifest: Manifest, strip: Strip): Files {
  const files: Files = {};
  const names = new Set([main, ...manifest.files.flatMap((pattern) => listed(root, pattern))]);
  const replaced = new Map<string, string>();
  for (const name of names) {
    files[name] = readText(root, name);
    if (!MODULE.test(name)) continue;
    const refusesEnums = !manifest.isProject && name.endsWith('ts');
    const code = refusesEnums ? strip(files[name], name) : compileOrLocate(name, files[name], strip);
    for (const { specifier, line } of findImports(code)) {
      if (specifier === PACKAGE_NAME || isBuiltin(specifier)) continue;
      const target = localTarget(specifier, name);
      const file = target && manifest.isProject ? importedFile(root, target, name) : target;
      const cause = file === undefined ? libraryObstacle(specifier, manifest) : fileObstacle(root, file);
      if (cause) throw located(new UsageError(`cannot import \`${specifier}\`: ${cause}`), `${name}:${line}`);

      if (file !== undefined) names.add(file);
      if (target && file && file !== target) replaced.set(target, file);
    }
  }

  // A robot would take the file with the exact name.
  const twins = [...replaced].find(([target]) => names.has(target));
  if (twins) throw new UsageError(`the program has both ${twins.join(' and ')}; remove or rename one of them`);
  return files;
}

/** In TypeScript, `x.js` means `x.ts` even if both exist, because the output of `tsc` may be outdated. */
function importedFile(root: string, target: string, importer: string): string {
  const names = [...(importer.endsWith('ts') ? [sourceOf(target)] : []), ...candidates(target)];
  return names.find((name) => isFile(root, name)) ?? target;
}

function compileOrLocate(name: string, source: string, strip: Strip): string {
  try {
    return compile(name, source, strip);
  } catch (error) {
    throw error instanceof Error ? located(error, placeInHeader(error) ?? `${name}:1`) : error;
  }
}

function isFile(folder: string, name: string): boolean {
  const path = join(folder, name);
  return existsSync(path) && statSync(path).isFile() && (!IS_WINDOWS || hasExactCase(folder, name));
}

function readText(folder: string, name: string): string {
  const bytes = readFileSync(join(folder, name));
  const text = bytes.toString();
  if (!bytes.equals(Buffer.from(text))) throw new UsageError(`${name} is not UTF-8 text; convert it, or use an image`);
  // A data file stays as it is.
  return /\.(m?[jt]s|json)$/.test(name) ? text.replace(/^\uFEFF/, '') : text;
}

/** The files that match an entry of `fleet.files`. */
function listed(folder: string, pattern: string): string[] {
  const subject = `\`${pattern}\` in \`fleet.files\` of package.json`;
  const outside = IS_WINDOWS ? /^([\\/]|\w:)|(^|[\\/])\.\.([\\/]|$)/ : /^\/|(^|\/)\.\.(\/|$)/;
  if (outside.test(pattern)) throw new UsageError(`${subject} is outside the folder of the project`);
  const exclude = (name: string): boolean => basename(name) === 'node_modules';
  const names = globSync([pattern, posix.join(pattern, '**')], { cwd: folder, exclude }).filter((name) =>
    isFile(folder, name),
  );
  if (names.length === 0) throw new UsageError(`${subject} matches no file`);
  return names.map((name) => name.replaceAll('\\', '/')).sort();
}

function fileObstacle(folder: string, target: string): string | undefined {
  if (/^\.\.(\/|$)/.test(target))
    return 'it is outside the folder of the project, which has the nearest package.json, or else the main file';
  if (target.split('/').includes('node_modules')) return 'import a library by its name';
  if (/\.c[jt]s$/.test(target)) return 'local modules must be ES modules';
  if (isFile(folder, target)) {
    const isOutput = target.endsWith('.js') && isFile(folder, sourceOf(target));
    return isOutput && COMMON_JS.test(readText(folder, target)) ? 'local modules must be ES modules' : undefined;
  }
  const stem = target.replace(MODULE, '').replace(/\/$/, '');
  const similar = ['.ts', '.mts', '.js', '.mjs', '/index.ts']
    .map((end) => stem + end)
    .find((name) => isFile(folder, name));
  return similar === undefined ? 'there is no such file' : `write the whole name of the file ${similar}`;
}

function libraryObstacle(specifier: string, { libraries, image }: Manifest): string | undefined {
  if (/^(\/|#|file:)/.test(specifier)) return 'import a local file by its relative path';
  const name = specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/');
  if (name === PACKAGE_NAME) return `a robot has only \`${PACKAGE_NAME}\`; keep tests in another file`;
  if (image !== undefined || Object.hasOwn(libraries, name)) return undefined;
  return `\`${name}\` is not in \`dependencies\`; run \`npm install ${name}\` in the project`;
}
