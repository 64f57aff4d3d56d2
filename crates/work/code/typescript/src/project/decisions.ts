// Refuses a program until its author has decided about everything that Fleet cannot take along, or must not.

import { statSync } from 'node:fs';
import { join, posix } from 'node:path';
import { UsageError } from '../errors.ts';
import { REACH } from '../robot/imports.ts';
import { enclosingFolders } from '../robot/resolution.ts';
import { isWithin, pathFrom, readContent, recordOf } from './disk.ts';
import { exclusionLine } from './manifest.ts';
import type { Program } from './program.ts';
import type { Package } from './workspace.ts';

/** The limit of a workflow file, less some room for the rest of the definition. */
const BYTES_MAX = (1 << 20) - (16 << 10);
const BASE64_GROWTH = 4 / 3;
const INSTALL_SCRIPTS = ['preinstall', 'install', 'postinstall', 'prepare'];
const PRIVATE_KEY = /-----BEGIN [A-Z ]*PRIVATE KEY( BLOCK)?-----(\s|\\[nr])+[\w+/:-]{8}/;

/** Something of the package `owner`, with the entry of `fleet.exclude` that leaves it out. */
interface Question {
  owner: Package;
  entry: string;
  problem: string;
  /** Whether `fleet.files` can pack it. */
  canBeListed?: boolean;
}

/** `otherBytes` is the size of what packing adds to the program's own files. */
export function requireDecisions(program: Program, otherBytes: number): void {
  const { workspace } = program;
  const about = (path: string, reason: string): Question => {
    const owner = workspace.ownerOf(path);
    return { owner, entry: pathFrom(owner.folder, path), problem: `${path} ${reason}` };
  };
  const large = largePaths(program, otherBytes);
  const remaining = [...program.further].filter((path) => ![...large.keys()].some((one) => isWithin(path, one)));
  const keys = remaining.filter((path) => PRIVATE_KEY.test(String(readContent(workspace.root, path))));
  const undecided = [...program.undecided, ...keys.map((path) => ({ path, reason: 'holds a private key' }))];
  const questions = [
    ...undecided.map(({ path, reason }) => ({ ...about(path, reason), canBeListed: true })),
    ...[...large].map(([path, bytes]) => about(path, `needs ${Math.ceil(bytes / 1024)} of the program's 1024 KiB`)),
    ...installScripts(program),
  ];
  if (questions.length === 0) return;

  const lines = [...Map.groupBy(questions, ({ owner }) => owner)].map(([{ manifest, manifestPath }, own]) => {
    return `${exclusionLine(
      manifest,
      own.map(({ entry }) => entry),
    )} in ${manifestPath}`;
  });
  const alternatives = [
    ...(questions.some(({ canBeListed }) => canBeListed) ? ['list a file without secrets in `fleet.files`'] : []),
    ...(questions.some(({ canBeListed }) => !canBeListed) ? ['use an image that has it'] : []),
  ];
  // The line comes first, because a long message loses its middle.
  throw new UsageError(
    `the project needs a decision. If the program works without the following, write ${lines.join(', and ')}. ` +
      `${questions.map(({ problem }) => problem).join('; ')}. If the program needs it, ${alternatives.join(', or ')}`,
  );
}

/** The scripts that a package manager runs when it installs the project. They may change libraries or make files. */
function installScripts({ workspace, packages, home, reach }: Program): Question[] {
  if (reach === REACH.nothing || home.manifest.image !== undefined) return [];
  return [...new Set([...packages, workspace.packageAt('.')])].flatMap((owner) => {
    const { members, exclude } = owner.manifest;
    const names = INSTALL_SCRIPTS.filter((name) => recordOf(members.scripts)[name]);
    return names
      .filter((name) => !exclude.includes(`scripts.${name}`))
      .map((name) => {
        const problem = `robots do not run the script \`${name}\` of ${owner.manifestPath}`;
        return { owner, entry: `scripts.${name}`, problem };
      });
  });
}

/** The largest files and folders without which the program fits, with their sizes. */
function largePaths({ workspace, files, further }: Program, otherBytes: number): Map<string, number> {
  const sizes = packedSizes(workspace.root, [...files]);
  let excess = sizes.values().reduce((sum, bytes) => sum + bytes, otherBytes) - BYTES_MAX;
  const large = new Map<string, number>();
  if (excess <= 0) return large;

  // A file counts towards the outermost folder that has nothing which the program imports or lists.
  const needed = new Set([
    ...files.difference(further),
    ...workspace.folders.values().map((at) => posix.join(at, '*')),
  ]);
  const neededFolders = new Set([...needed].flatMap(enclosingFolders));
  const groups = new Map<string, number>();
  for (const path of further) {
    const group = enclosingFolders(path).findLast((folder) => !neededFolders.has(folder)) ?? path;
    groups.set(group, (groups.get(group) ?? 0) + (sizes.get(path) ?? 0));
  }
  for (const [group, bytes] of [...groups].sort(([, left], [, right]) => right - left)) {
    if (excess <= 0) break;
    large.set(group, bytes);
    excess -= bytes;
  }
  return large;
}

/** The bytes that each file takes in a definition. Of a very large project, only the smaller files are read. */
function packedSizes(root: string, paths: string[]): Map<string, number> {
  const stored = paths.map((path) => [path, statSync(join(root, path)).size] as const);
  let readBytes = 0;
  const sizes = stored
    .sort(([, left], [, right]) => left - right)
    .map(([path, bytes]) => {
      const content = (readBytes += bytes) <= 8 * BYTES_MAX ? readContent(root, path) : undefined;
      const packed = typeof content === 'string' ? Buffer.byteLength(JSON.stringify(content)) : bytes * BASE64_GROWTH;
      return [path, packed + path.length + 16] as const;
    });
  return new Map(sizes);
}
