// Runs npm in a new folder, to install the libraries of a program.

import { join, sep } from 'node:path';
import type { Files } from '../protocol.ts';
import { installerManifest, type InstallerManifest, installerText } from './mark.ts';

const fs = process.getBuiltinModule('node:fs');

const INSTALL_SCRIPTS = ['preinstall', 'install', 'postinstall'];
const CERTIFICATE_ERROR = /(?:failed with|code) (\w*CERT\w*|UNABLE_TO_VERIFY_LEAF_SIGNATURE)/;

/** The libraries could not be installed. Another attempt may succeed. */
export class InstallError extends Error {}

interface Lock {
  packages: Record<string, Record<string, unknown>>;
}

/** Installs the libraries of the program with these `files` in `folder`. */
export function installLibraries(files: Files, folder: string): void {
  const manifest = installerManifest(files);
  const lock = JSON.parse(files['package-lock.json']) as Lock;
  const write = (name: string, text: string): void => fs.writeFileSync(join(folder, name), text);
  write('package.json', installerText(files) ?? '');
  write('package-lock.json', files['package-lock.json']);
  if (manifest.npmrc !== undefined) write('.npmrc', manifest.npmrc);
  for (const member of manifest.workspaces ?? []) {
    if (!join(folder, member).startsWith(folder + sep)) {
      throw new InstallError(`the package \`${member}\` is outside the program's folder`);
    }
    fs.mkdirSync(join(folder, member), { recursive: true });
    write(join(member, 'package.json'), JSON.stringify(lock.packages[member]));
  }
  if (manifest.builds === undefined) return runNpm(folder);

  // npm takes commands, scripts and platforms from the lock file, where pnpm and Yarn do not record them all.
  runNpm(folder, '--ignore-scripts');
  const allowScripts = completeLock(lock, folder, manifest.builds);
  const completed = JSON.stringify(lock);
  if (completed === files['package-lock.json']) return;
  write('package.json', JSON.stringify({ ...manifest, allowScripts }));
  write('package-lock.json', completed);
  runNpm(folder, '--prefer-offline');
}

/** Adds to `lock` what the libraries in `folder` say about themselves. Returns whose scripts may run. */
function completeLock(lock: Lock, folder: string, builds: NonNullable<InstallerManifest['builds']>): object {
  const allowed: Record<string, boolean> = {};
  for (const [path, entry] of Object.entries(lock.packages)) {
    const file = join(folder, path, 'package.json');
    if (entry.version === undefined || !fs.existsSync(file)) continue;

    const own = JSON.parse(fs.readFileSync(file, 'utf8').replace(/^\uFEFF/, ''));
    if (own.bin) entry.bin = typeof own.bin === 'string' ? { [own.name.split('/').at(-1)]: own.bin } : own.bin;
    for (const key of ['os', 'cpu', 'libc']) if (entry.optional && own[key]) entry[key] ??= own[key];

    const hasScript = INSTALL_SCRIPTS.some((name) => own.scripts?.[name]);
    if (!hasScript && !fs.existsSync(join(folder, path, 'binding.gyp'))) continue;
    allowed[own.name] = builds === 'all' || builds.includes(own.name);
    if (allowed[own.name]) entry.hasInstallScript = true;
  }
  return allowed;
}

function runNpm(cwd: string, ...further: string[]): void {
  const { spawnSync } = process.getBuiltinModule('node:child_process');
  // Only the log of requests tells reliably that a certificate was refused.
  const options = ['ci', '--no-audit', '--no-fund', '--no-update-notifier', '--loglevel=http', ...further];
  const settings = { cwd, encoding: 'utf8', maxBuffer: 64 << 20 } as const;
  // On Windows, npm is a batch file, which only a shell can start.
  const { error, status, stdout, stderr } =
    process.platform === 'win32'
      ? spawnSync(`npm ${options.join(' ')}`, { ...settings, shell: true })
      : spawnSync('npm', options, settings);
  if (error) throw new InstallError(`cannot run npm: ${error.message}; install npm on the robot, or use an image`);
  if (status === 0) return;

  const code = CERTIFICATE_ERROR.exec(stderr)?.[1];
  const cause =
    code && ` npm does not trust a server's certificate (${code}); name its authority as \`cafile\` in ~/.npmrc`;
  const log = stdout + stderr.replace(/^npm http .*\n/gm, '');
  throw new InstallError(`\`npm ci\` cannot install the libraries:${cause ?? ''}\n${log}`);
}
