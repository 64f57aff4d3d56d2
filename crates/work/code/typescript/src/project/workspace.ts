// The packages around a program: those of its workspace of npm, pnpm or Yarn, or else only its own.

import { globSync } from 'node:fs';
import { basename, dirname, join, posix, relative, sep } from 'node:path';
import { enclosingFolders } from '../robot/resolution.ts';
import { ancestorsOf, isFile, isWithin, parseObject, readOptional, recordOf } from './disk.ts';
import { type Manifest, parseManifest } from './manifest.ts';
import { parseYaml } from './yaml.ts';

/** A folder with a `package.json`. All paths are relative to the root of the workspace. */
export interface Package {
  folder: string;
  manifestPath: string;
  manifest: Manifest;
  /** The folder of each dependency that is a package of the project. */
  links: Record<string, string>;
  /** The range of each other dependency. */
  libraries: Record<string, string>;
}

export class Workspace {
  /** The absolute path of the folder with the lock file. */
  readonly root: string;
  /** Whether there is any `package.json`. Otherwise the root is only the folder of the main file. */
  readonly isProject: boolean;
  /** The folder of the package that has the main file. */
  readonly home: string;
  /** The folders of all packages that are known so far. */
  readonly folders = new Set(['.']);
  /** The folder of each member, by its name. */
  readonly members = new Map<string, string>();
  readonly #packages = new Map<string, Package>();

  /** Finds the workspace of a main file in the absolute `folder`. */
  constructor(folder: string) {
    const project = ancestorsOf(folder).find((candidate) => isFile(candidate, 'package.json'));
    this.isProject = project !== undefined;
    this.root = project ?? folder;
    this.home = '.';
    for (const candidate of project === undefined ? [] : ancestorsOf(project)) {
      const members = memberFolders(candidate);
      const home = relative(candidate, this.root).replaceAll(sep, '/') || '.';
      if (members === undefined || (home !== '.' && !members.includes(home))) continue;

      this.root = candidate;
      this.home = home;
      for (const member of members) {
        const { name = posix.basename(member) } = membersOf(join(candidate, member));
        this.folders.add(member);
        if (member !== '.') this.members.set(String(name), member);
      }
      break;
    }
  }

  packageAt(folder: string): Package {
    const found = this.#packages.get(folder) ?? this.#readPackage(folder);
    this.#packages.set(folder, found);
    return found;
  }

  /** The package to which the file at `path` belongs. */
  ownerOf(path: string): Package {
    return this.packageAt(enclosingFolders(path).find((folder) => this.folders.has(folder)) ?? '.');
  }

  #readPackage(folder: string): Package {
    const manifestPath = posix.join(folder, 'package.json');
    const manifest = parseManifest(readOptional(this.root, manifestPath) ?? '{}', manifestPath);
    const found: Package = { folder, manifestPath, manifest, links: {}, libraries: {} };
    for (const name of Object.keys(recordOf(manifest.members.peerDependencies))) {
      const member = this.members.get(name);
      if (member !== undefined) found.links[name] = member;
    }
    for (const [name, range] of Object.entries(manifest.dependencies)) {
      const linked = this.#linkedFolder(folder, name, String(range));
      if (linked === undefined) found.libraries[name] = range;
      else this.folders.add((found.links[name] = linked));
    }
    return found;
  }

  #linkedFolder(folder: string, name: string, range: string): string | undefined {
    const [, path] = /^(?:file:|link:|portal:|workspace:(?=\.)|(?=\.\.?\/))(.+)/.exec(range) ?? [];
    if (path !== undefined) {
      const linked = posix.join(folder, path, '.').replace(/\/$/, '');
      return isWithin(linked, '.') && isFile(this.root, `${linked}/package.json`) ? linked : undefined;
    }
    const [, alias = name] = /^workspace:(.+)@/.exec(range) ?? [];
    return range.startsWith('workspace:') || !range.includes(':') ? this.members.get(alias) : undefined;
  }
}

/** The members, if `folder` is the root of a workspace. */
function memberFolders(folder: string): string[] | undefined {
  const pnpm = readOptional(folder, 'pnpm-workspace.yaml');
  const { workspaces } = membersOf(folder);
  const patterns =
    pnpm === undefined ? (recordOf(workspaces).packages ?? workspaces) : (parseYaml(pnpm).packages ?? []);
  if (!Array.isArray(patterns)) return undefined;

  const exclude = (name: string): boolean => basename(name) === 'node_modules';
  const matches = (isNegated: boolean): string[] => {
    const own = patterns.map(String).filter((pattern) => pattern.startsWith('!') === isNegated);
    const manifests = own.map((pattern) => posix.join(pattern.replace(/^!/, ''), 'package.json'));
    return globSync(manifests, { cwd: folder, exclude }).map((path) => dirname(path).replaceAll(sep, '/'));
  };
  const negated = matches(true);
  return matches(false)
    .filter((member) => !negated.includes(member))
    .sort();
}

/** The members of the `package.json` in `folder`. If it is broken, that is reported only when the program needs it. */
function membersOf(folder: string): Record<string, unknown> {
  try {
    return parseObject(readOptional(folder, 'package.json') ?? '{}', 'package.json');
  } catch {
    return {};
  }
}
