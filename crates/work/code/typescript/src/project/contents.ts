// Lists the files of a package that a program may open although it does not import them.

import { globSync, readdirSync } from 'node:fs';
import { basename, join, matchesGlob, posix } from 'node:path';
import { UsageError } from '../errors.ts';
import { enclosingFolders, sourceOf } from '../robot/resolution.ts';
import { IS_WINDOWS, isFile, pathFrom } from './disk.ts';
import { IgnoreRules } from './ignored.ts';
import { compilerOptions, configOf } from './tsconfig.ts';
import type { Package, Workspace } from './workspace.ts';

const SOURCE = /\.([cm]?[jt]s|[jt]sx)$/;
const TEST = /(^|\/)(tests?|__tests__|__mocks__|__snapshots__)(\/|$)|\.(test|spec)\.[cm]?[jt]sx?$/;
const OUTPUT_FOLDERS = ['build', 'coverage', 'dist', 'out'];
/** Files for people and for development tools, at any level. */
const DEVELOPMENT = /^(\.|(node_modules|__pycache__)$|README(\.\w+)?$)|\.(d\.[cm]?ts|[cm]?js\.map|tsbuildinfo)$/;
/** The same, beside a `package.json`. */
const DEVELOPMENT_AT_TOP = [
  /^(AGENTS|CHANGELOG|CLAUDE|CODE_OF_CONDUCT|CONTRIBUTING|LICEN[CS]E|NOTICE|SECURITY)(\.md|\.txt)?$/,
  /^(package(-lock)?\.json|npm-shrinkwrap\.json|pnpm-(lock|workspace)\.yaml|yarn\.lock|bun\.lockb?)$/,
  /^([jt]sconfig.*|biome|lerna|nodemon|nx|renovate|turbo)\.jsonc?$/,
  /^(Dockerfile.*|Makefile|(docker-)?compose\.ya?ml|fleet-workflows-.*\.tgz|.*\.log)$/,
  /^(babel|eslint|jest|prettier|tsup|vite|vitest)\.config\.\w+$/,
];
const ENVIRONMENT = /^\.env(\.(?!(example|sample|template)$).+)?$|^[^.].*\.env$/;
const KEY = /^(id_(rsa|dsa|ecdsa|ed25519)|(credentials|secrets)\.(json|ya?ml))$|\.(key|p12|pfx|jks|keystore)$/;

/** A file or folder that Fleet neither packs nor leaves out on its own. */
export interface Undecided {
  path: string;
  reason: string;
}

/** The program, as far as the search needs it. */
interface Search {
  workspace: Workspace;
  /** The files that it already has. */
  files: ReadonlySet<string>;
  /** Whether it can load modules that it does not import. */
  wantsModules: boolean;
}

/** Whether the file at `path` is a test, or belongs to one. */
export function isTest(path: string): boolean {
  return TEST.test(path);
}

/** Whether `fleet.exclude` of the package names the file at `path`, or a folder around it. */
export function isExcluded({ folder, manifest }: Package, path: string): boolean {
  const own = pathFrom(folder, path);
  const patterns = manifest.exclude.map((pattern) => posix.normalize(pattern).replace(/\/$/, ''));
  const names = [own, ...enclosingFolders(own).slice(0, -1)];
  return names.some((name) => patterns.some((pattern) => name === pattern || matchesGlob(name, pattern)));
}

/** The folders to which the tools of a package write. */
export function outputFolders(workspace: Workspace, { folder, manifestPath }: Package): string[] {
  const { outDir } = compilerOptions(workspace, configOf(workspace, manifestPath));
  const usual = OUTPUT_FOLDERS.map((name) => posix.join(folder, name));
  return outDir === undefined || outDir === folder ? usual : [...usual, outDir];
}

/** The files that match `fleet.files` of a package. */
export function listedFiles(root: string, owner: Package): string[] {
  const outside = IS_WINDOWS ? /^([\\/]|\w:)|(^|[\\/])\.\.([\\/]|$)/ : /^\/|(^|\/)\.\.(\/|$)/;
  const cwd = join(root, owner.folder);
  const exclude = (name: string): boolean => basename(name) === 'node_modules';
  const paths = owner.manifest.files.flatMap((pattern) => {
    const subject = `\`${pattern}\` in \`fleet.files\` of ${owner.manifestPath}`;
    if (outside.test(pattern)) throw new UsageError(`${subject} is outside the folder of the project`);
    const names = globSync([pattern, posix.join(pattern, '**')], { cwd, exclude }).filter((name) => isFile(cwd, name));
    if (names.length === 0) throw new UsageError(`${subject} matches no file`);
    return names.map((name) => posix.join(owner.folder, name.replaceAll('\\', '/'))).sort();
  });
  return paths.filter((path) => !isExcluded(owner, path));
}

/** The paths of the further files of a package, and what needs a decision. */
export function* furtherFiles(
  owner: Package,
  { workspace, files, wantsModules }: Search,
): Generator<string | Undecided> {
  const { root } = workspace;
  const usedFolders = new Set([...files].flatMap(enclosingFolders));
  const outputs = outputFolders(workspace, owner);
  const isForDevelopment = (path: string, name: string): boolean =>
    DEVELOPMENT.test(name) ||
    isTest(name) ||
    outputs.includes(path) ||
    (posix.dirname(path) === owner.folder && DEVELOPMENT_AT_TOP.some((pattern) => pattern.test(name)));
  const isNeedlessModule = (path: string): boolean =>
    SOURCE.test(path) && (!wantsModules || (sourceOf(path) !== path && isFile(root, sourceOf(path))));

  function* search(folder: string, outerRules: IgnoreRules): Generator<string | Undecided> {
    const rules = outerRules.inside(join(root, folder));
    const entries = readdirSync(join(root, folder), { withFileTypes: true });
    for (const entry of entries.sort((left, right) => (left.name < right.name ? -1 : 1))) {
      const { name } = entry;
      const path = posix.join(folder, name);
      const isFolder = entry.isDirectory();
      if (files.has(path) || workspace.folders.has(path) || isExcluded(owner, path)) continue;

      if (usedFolders.has(path)) yield* search(path, rules);
      else if (!isFolder && (ENVIRONMENT.test(name) || KEY.test(name))) yield { path, reason: 'may hold secrets' };
      else if (isForDevelopment(path, name) || (!isFolder && isNeedlessModule(path))) continue;
      else if (entry.isSymbolicLink()) yield { path, reason: 'is a link' };
      else if (rules.ignores(join(root, path), isFolder)) {
        if (!isFolder || !search(path, rules).next().done) yield { path, reason: 'is ignored by Git' };
      } else if (isFolder) yield* search(path, rules);
      else if (entry.isFile()) yield path;
    }
  }
  yield* search(owner.folder, IgnoreRules.above(join(root, owner.folder), root));
}
