// Collects the names under which modules import files of their own project: `imports` in `package.json`, `paths` and
// `baseUrl` in `tsconfig.json`, and the names of the packages in the workspace.

import { posix } from 'node:path';
import type { Alias } from '../robot/resolution.ts';
import { isRecord } from '../values.ts';
import { isWithin, pathFrom, recordOf } from './disk.ts';
import { compilerOptions, configOf } from './tsconfig.ts';
import type { Package, Workspace } from './workspace.ts';

/** The conditions of `exports` and `imports` that hold for an import in Node.js. */
const CONDITIONS = ['node', 'import', 'module-sync', 'default'];

/** The innermost folder whose `package.json` or `tsconfig.json` applies to the module at `path`. */
export function scopeOf(workspace: Workspace, path: string): string {
  const { folder } = workspace.ownerOf(path);
  const configured = posix.dirname(configOf(workspace, path) ?? '.');
  return isWithin(configured, folder) ? configured : folder;
}

/** The aliases of the modules in the folder `scope`, in the order in which they are tried. */
export function aliasesOf(workspace: Workspace, scope: string): Alias[] {
  const inside = posix.join(scope, 'package.json');
  const owner = workspace.ownerOf(inside);
  const { baseUrl, paths = {}, pathsFolder = '.' } = compilerOptions(workspace, configOf(workspace, inside));
  const local = (path: string): string => `./${pathFrom(scope, path)}`;
  const targetsIn = ({ folder }: Package, value: unknown): string[] =>
    targetsOf(value).flatMap((target) =>
      target.startsWith('./') ? withSources(workspace, folder, posix.join(folder, target)).map(local) : [target],
    );

  const imports = Object.entries(recordOf(owner.manifest.members.imports));
  const mapped = Object.entries(paths).map(([pattern, targets]): Alias => {
    const modules = targets.filter((target) => !/\.d\.[cm]?ts$|(^|\/)node_modules\//.test(target));
    return { pattern, targets: modules.map((target) => local(posix.join(baseUrl ?? pathsFolder, target))) };
  });
  const links = { ...workspace.packageAt('.').links, ...owner.links };
  for (const name of Object.keys(owner.libraries)) delete links[name];
  const { name: ownName, exports: ownExports } = owner.manifest.members;
  if (typeof ownName === 'string' && ownExports !== undefined) links[ownName] = owner.folder;

  return [
    ...mostSpecificFirst(imports.map(([pattern, value]) => ({ pattern, targets: targetsIn(owner, value) }))),
    ...mostSpecificFirst(mapped),
    ...(baseUrl === undefined ? [] : [{ pattern: '*', targets: [local(posix.join(baseUrl, '*'))] }]),
    ...Object.entries(links).flatMap(([name, folder]) => {
      const linked = workspace.packageAt(folder);
      const entries = Object.entries(entryPoints(linked)).map(([subpath, value]): Alias => {
        return { pattern: name + subpath.slice(1), targets: targetsIn(linked, value), isPackage: true };
      });
      return mostSpecificFirst(entries);
    }),
  ];
}

/** The `exports` of a package by their subpaths. Every subpath has an entry, so that none leads to a library. */
function entryPoints({ manifest }: Package): Record<string, unknown> {
  const { exports, main } = manifest.members;
  if (exports === undefined) {
    return { '.': [...(typeof main === 'string' ? [`./${main}`] : []), './index.js'], './*': './*' };
  }
  const hasSubpaths = Object.keys(recordOf(exports)).some((key) => key.startsWith('.'));
  return { '.': null, './*': null, ...(hasSubpaths ? recordOf(exports) : { '.': exports }) };
}

function targetsOf(value: unknown): string[] {
  if (Array.isArray(value)) return value.flatMap(targetsOf);
  if (!isRecord(value)) return typeof value === 'string' ? [value] : [];
  const applicable = Object.entries(value).filter(([condition]) => CONDITIONS.includes(condition));
  return applicable.map(([, nested]) => targetsOf(nested)).find((targets) => targets.length > 0) ?? [];
}

/** `path`, after the sources from which the compiler of the package in `folder` would make it. */
function withSources(workspace: Workspace, folder: string, path: string): string[] {
  const { outDir, rootDir } = compilerOptions(workspace, configOf(workspace, posix.join(folder, 'package.json')));
  if (outDir === undefined || !isWithin(path, outDir)) return [path];

  // Without `rootDir`, the layout of the output depends on the version of the compiler.
  const roots = rootDir === undefined ? [posix.join(folder, 'src'), folder] : [rootDir];
  const name = pathFrom(outDir, path);
  const names = new Set([name, name.replace(/\.[cm]js$/, '.js')]);
  return [...roots.flatMap((root) => [...names].map((source) => posix.join(root, source))), path];
}

/** As in Node.js and `tsc`: exact names, and then the patterns with the longest start. */
function mostSpecificFirst(aliases: Alias[]): Alias[] {
  const rank = ({ pattern }: Alias): number => (pattern.includes('*') ? pattern.indexOf('*') : Number.MAX_SAFE_INTEGER);
  return aliases.toSorted((left, right) => rank(right) - rank(left) || right.pattern.length - left.pattern.length);
}
