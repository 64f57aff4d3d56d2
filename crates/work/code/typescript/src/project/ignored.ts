// Tells which files Git ignores. A file that is not committed may be private, or may be data that the program needs.

import { existsSync } from 'node:fs';
import { join, matchesGlob, relative, sep } from 'node:path';
import { ancestorsOf, readContent, isFile } from './disk.ts';

interface Rule {
  /** The absolute path of the folder with the `.gitignore`. */
  folder: string;
  pattern: string;
  isNegated: boolean;
  isForFolders: boolean;
}

/** The rules that apply in one folder. */
export class IgnoreRules {
  readonly #rules: Rule[];

  private constructor(rules: Rule[]) {
    this.#rules = rules;
  }

  /** The rules that the folders above the absolute `folder` have, up to the repository or else to `root`. */
  static above(folder: string, root: string): IgnoreRules {
    const folders = ancestorsOf(folder);
    const top = folders.find((candidate) => existsSync(join(candidate, '.git'))) ?? root;
    return new IgnoreRules(
      folders
        .slice(1, folders.indexOf(top) + 1)
        .reverse()
        .flatMap(rulesOf),
    );
  }

  /** These rules, followed by those of the absolute `folder`. */
  inside(folder: string): IgnoreRules {
    return new IgnoreRules([...this.#rules, ...rulesOf(folder)]);
  }

  ignores(path: string, isFolder: boolean): boolean {
    const last = this.#rules.findLast(({ folder, pattern, isForFolders }) => {
      return (isFolder || !isForFolders) && matchesGlob(relative(folder, path).replaceAll(sep, '/'), pattern);
    });
    return last !== undefined && !last.isNegated;
  }
}

function rulesOf(folder: string): Rule[] {
  if (!isFile(folder, '.gitignore')) return [];
  const lines = String(readContent(folder, '.gitignore'))
    .split('\n')
    .map((line) => line.trim());
  return lines
    .filter((line) => line !== '' && !line.startsWith('#'))
    .map((line) => {
      const name = line.replace(/^!|\/$/g, '');
      const pattern = name.includes('/') ? name.replace(/^\//, '') : `**/${name}`;
      return { folder, pattern, isNegated: line.startsWith('!'), isForFolders: line.endsWith('/') };
    });
}
