// Finds the file that an import means, when a program is packed and when it is loaded. As in `tsc`, `./x.js` and `./x`
// may stand for `x.ts`.

import { posix } from 'node:path';

/** A name under which modules import files of their project. */
export interface Alias {
  /** It may have one `*`, whose text replaces those in the targets. */
  pattern: string;
  /** Paths that begin with `./`, or the name of a library. The first one that exists counts. */
  targets: string[];
  /** Whether it names a package of the workspace. A library with the same name must never take its place. */
  isPackage?: true;
}

/** What an alias stands for. If its files are missing, only `alias` is present. */
export interface Resolved {
  alias: Alias;
  file?: string;
  library?: string;
}

/** The path that `specifier` names in the module `importer`, unless it names a library. */
export function localTarget(specifier: string, importer: string): string | undefined {
  if (!/^\.\.?(\/|$)/.test(specifier)) return undefined;
  return posix.join(posix.dirname(importer), decodeURI(specifier).replace(/(^|\/)\.\.?$/, '$&/'));
}

/** The name of the TypeScript file from which `tsc` would make `path`. Other names stay as they are. */
export function sourceOf(path: string): string {
  return path.replace(/\.(m?)js$/, '.$1ts');
}

/** The files that `target` can mean, the best one first. */
export function candidates(target: string): string[] {
  const stems = [target, posix.join(target, 'index')];
  return [target, sourceOf(target), ...stems.flatMap((stem) => [`${stem}.ts`, `${stem}.js`])];
}

/** Applies the `aliases` of the folder `scope` to `specifier`. Returns nothing if none of them matches. */
export function resolveAlias(
  specifier: string,
  scope: string,
  aliases: Alias[],
  hasFile: (path: string) => boolean,
): Resolved | undefined {
  let unresolved: Resolved | undefined;
  for (const alias of aliases) {
    const wildcard = matchPattern(alias.pattern, specifier);
    if (wildcard === undefined) continue;

    for (const target of alias.targets.map((text) => text.replaceAll('*', () => wildcard))) {
      if (!target.startsWith('./')) return { alias, library: target };
      const path = posix.join(scope, target);
      const file = [sourceOf(path), ...candidates(path)].find(hasFile);
      if (file !== undefined) return { alias, file };
    }
    if (alias.isPackage) return { alias };
    unresolved ??= { alias };
  }
  return unresolved;
}

/** The text for the `*` in `pattern`, if `specifier` matches. */
function matchPattern(pattern: string, specifier: string): string | undefined {
  const [start, end] = pattern.split('*');
  if (end === undefined) return specifier === pattern ? '' : undefined;
  const rest = specifier.slice(start.length);
  return specifier.startsWith(start) && rest.endsWith(end) ? rest.slice(0, rest.length - end.length) : undefined;
}

/** The folders around the relative `path`, from the innermost one to `.`. */
export function enclosingFolders(path: string): string[] {
  const folder = posix.dirname(path);
  return folder === path ? [] : [folder, ...enclosingFolders(folder)];
}
