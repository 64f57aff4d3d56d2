// Finds the file that a relative import means. As in `tsc`, `./x.js` and `./x` may stand for `x.ts`.

import { posix } from 'node:path';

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
