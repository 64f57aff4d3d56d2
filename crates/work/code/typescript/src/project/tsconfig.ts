// Reads the settings of `tsconfig.json` that say where the modules of a project are.

import { basename, dirname, join, posix, relative, sep } from 'node:path';
import { UsageError } from '../errors.ts';
import { enclosingFolders } from '../robot/resolution.ts';
import { tokenize } from '../robot/tokens.ts';
import { ancestorsOf, isFile, parseObject, pathFrom, readText, recordOf } from './disk.ts';
import type { Workspace } from './workspace.ts';

const NAMES = ['tsconfig.json', 'jsconfig.json'];
const FOLDER_OPTIONS = ['baseUrl', 'outDir', 'rootDir'] as const;

/** All paths are relative to the root of the workspace. */
export interface CompilerOptions {
  baseUrl?: string;
  outDir?: string;
  rootDir?: string;
  /** Its targets are relative to `baseUrl`, or else to `pathsFolder`. */
  paths?: Record<string, string[]>;
  pathsFolder?: string;
}

/** The configuration that applies to the file at `path`. */
export function configOf({ root }: Workspace, path: string): string | undefined {
  const candidates = enclosingFolders(path).flatMap((folder) => NAMES.map((name) => posix.join(folder, name)));
  return candidates.find((name) => isFile(root, name));
}

/** The options in the file `config`, and in those that it extends. */
export function compilerOptions(workspace: Workspace, config: string | undefined): CompilerOptions {
  return config === undefined ? {} : readOptions(workspace, [config]);
}

/** Reads the last file of `chain`, in which each file extends the next. */
function readOptions(workspace: Workspace, chain: string[]): CompilerOptions {
  const config = chain[chain.length - 1];
  if (chain.indexOf(config) < chain.length - 1) throw new UsageError(`${config} extends itself`);
  const members = parseWithComments(readText(workspace.root, config), config);
  const folder = posix.dirname(config);

  const bases = [members.extends ?? []].flat().flatMap((name) => baseFile(workspace, folder, String(name)) ?? []);
  const options: CompilerOptions = Object.assign({}, ...bases.map((base) => readOptions(workspace, [...chain, base])));
  const own = recordOf(members.compilerOptions);
  const toFirst = pathFrom(folder, posix.dirname(chain[0]));
  const expand = (path: unknown): string => String(path).replace('${configDir}', toFirst);
  for (const key of FOLDER_OPTIONS) {
    if (typeof own[key] === 'string') options[key] = posix.join(folder, expand(own[key])).replace(/\/$/, '');
  }
  if (own.paths === undefined) return options;

  const paths = Object.entries(recordOf(own.paths)).map(([pattern, paths]) => [pattern, [paths].flat().map(expand)]);
  return { ...options, paths: Object.fromEntries(paths), pathsFolder: folder };
}

/** The file that `extends` names. A library may not be installed; an alias that it defines is then refused. */
function baseFile({ root, members }: Workspace, folder: string, name: string): string | undefined {
  const member = [...members].find(([other]) => `${name}/`.startsWith(`${other}/`));
  const stems = /^\.\.?\//.test(name)
    ? [join(root, folder, name)]
    : member
      ? [join(root, member[1], name.slice(member[0].length))]
      : ancestorsOf(join(root, folder)).map((parent) => join(parent, 'node_modules', name));
  const files = stems.flatMap((stem) => [stem, `${stem}.json`, join(stem, 'tsconfig.json')]);
  const file = files.find((path) => isFile(dirname(path), basename(path)));
  return file && relative(root, file).replaceAll(sep, '/');
}

function parseWithComments(text: string, name: string): Record<string, unknown> {
  const words = tokenize(text).map((token) => token.text);
  const withoutLastCommas = words.filter((word, index) => word !== ',' || !['}', ']'].includes(words[index + 1]));
  return parseObject(withoutLastCommas.join('') || '{}', name);
}
