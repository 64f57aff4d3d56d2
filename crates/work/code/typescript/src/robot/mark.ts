// The file that packing adds to a project, and the manifest from which a robot installs its libraries.

import type { Files } from '../protocol.ts';
import type { Alias } from './resolution.ts';

/** Marks a program that needs the rules for projects. */
export const PROJECT_MARK = '.fleet-project.json';

/** The content of that file. Members without a value are absent, because a deployed version never changes. */
export interface Mark {
  /** The folder of the package with the main file, if the program has other parts of its workspace. */
  home?: string;
  /** The aliases of the modules in each folder and below it. */
  aliases?: Record<string, Alias[]>;
  /** The files whose text is Base64. */
  binary?: string[];
  executable?: string[];
  /** The `package.json` for npm, if the program has the project's own. */
  installer?: string;
}

/** The members of the `package.json` for npm that the installer itself uses. */
export interface InstallerManifest {
  npmrc?: string;
  workspaces?: string[];
  allowScripts?: unknown;
  /** Present if the lock file comes from pnpm or Yarn: the libraries whose installation scripts may run. */
  builds?: string[] | 'all';
}

export function markOf(files: Files): Mark {
  return JSON.parse(files[PROJECT_MARK] ?? '{}') as Mark;
}

/** The text of the `package.json` for npm. */
export function installerText(files: Files): string {
  return markOf(files).installer ?? files['package.json'];
}

export function installerManifest(files: Files): InstallerManifest {
  return JSON.parse(installerText(files) ?? '{}') as InstallerManifest;
}
