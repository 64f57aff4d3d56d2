// Finds the files of a program without running it: the main file, the local modules that it imports, and the other
// files of its project that it could open. An import that would fail on a robot is refused here.

import { isBuiltin } from 'node:module';
import { basename, dirname, join, posix, relative, resolve, sep } from 'node:path';
import { UsageError } from '../errors.ts';
import { located, placeInHeader } from '../robot/diagnosis.ts';
import { findImports, REACH, reachOf } from '../robot/imports.ts';
import { compile, MODULE, PACKAGE_NAME, type Strip } from '../robot/load.ts';
import { type Alias, candidates, enclosingFolders, localTarget, resolveAlias, sourceOf } from '../robot/resolution.ts';
import { storedName } from '../robot/windows.ts';
import { aliasesOf, scopeOf } from './aliases.ts';
import { furtherFiles, isExcluded, listedFiles, type Undecided } from './contents.ts';
import { IS_WINDOWS, isFile, isWithin, readText, recordOf } from './disk.ts';
import { installCommand, memberRange } from './managers.ts';
import { type Package, Workspace } from './workspace.ts';

/** The CommonJS that `tsc` writes, which no robot can load. */
const COMMON_JS = /^Object.defineProperty\(exports, "__esModule"/m;
const LIBRARY_NAME = /^(@[\w.-]+\/)?\w[\w.-]*$/;

/** All paths are relative to the root of the workspace. */
export class Program {
  readonly workspace: Workspace;
  readonly main: string;
  /** The package of the main file. */
  readonly home: Package;
  /** The packages whose files or dependencies it uses. */
  readonly packages = new Set<Package>();
  readonly files = new Set<string>();
  /** Those of the files that it neither imports nor lists. */
  readonly further = new Set<string>();
  readonly undecided: Undecided[] = [];
  reach: number = REACH.nothing;
  /** Whether Node.js alone could load its modules: they have no enum, and import each other by their exact paths. */
  isPlain = true;
  usesAliases = false;
  importsLibraries = false;

  readonly #strip: Strip;
  readonly #aliases = new Map<string, Alias[]>();
  /** The modules whose imports are not followed yet. */
  readonly #unread: string[] = [];
  /** The files that stand in for an imported path. */
  readonly #replaced = new Map<string, string>();

  /** Reads the program whose main file is at `path`. */
  constructor(path: string, strip: Strip) {
    const folder = dirname(resolve(path));
    const name = IS_WINDOWS ? storedName(folder, basename(path)) : basename(path);
    if (!MODULE.test(name)) throw new UsageError(`the name of ${name} must end in .ts, .mts, .js or .mjs`);
    if (!isFile(folder, name)) throw new UsageError(`there is no file ${path}`);

    this.#strip = strip;
    this.workspace = new Workspace(folder);
    this.main = relative(this.workspace.root, join(folder, name)).replaceAll(sep, '/');
    this.home = this.workspace.packageAt(this.workspace.home);
    this.#add(this.main);
    this.#followImports();

    const isBesideManifest = posix.dirname(this.main) === this.home.folder;
    if (this.reach > REACH.nothing || isBesideManifest || !this.fitsItsFolder()) {
      for (const owner of this.packages) this.#addDeclared(owner);
    }
    if (this.reach > REACH.nothing && this.workspace.isProject) this.#addFurtherFiles();

    // A robot would take the file with the exact name.
    const twins = [...this.#replaced].find(([target]) => this.files.has(target));
    if (twins) throw new UsageError(`the program has both ${twins.join(' and ')}; remove or rename one of them`);
  }

  /** Whether its files need nothing outside the folder of the main file, and none of the rules for projects. */
  fitsItsFolder(): boolean {
    const isInside = this.files.values().every((path) => isWithin(path, posix.dirname(this.main)));
    return isInside && this.isPlain && this.packages.size === 1 && !this.home.manifest.asksForProject;
  }

  aliasesIn(scope: string): Alias[] {
    const aliases = this.#aliases.get(scope) ?? aliasesOf(this.workspace, scope);
    this.#aliases.set(scope, aliases);
    return aliases;
  }

  #add(path: string): void {
    if (this.files.has(path)) return;
    this.files.add(path);
    this.packages.add(this.workspace.ownerOf(path));
    if (MODULE.test(path)) this.#unread.push(path);
  }

  /** Adds the files that `owner` lists. A program that loads modules by their paths also needs its linked packages. */
  #addDeclared(owner: Package): void {
    for (const path of listedFiles(this.workspace.root, owner)) this.#add(path);
    this.#followImports();
    if (this.reach < REACH.modules) return;
    for (const folder of Object.values(owner.links)) this.packages.add(this.workspace.packageAt(folder));
  }

  #addFurtherFiles(): void {
    const { workspace, files } = this;
    const add = (owner: Package, wantsModules: boolean): void => {
      for (const found of furtherFiles(owner, { workspace, files, wantsModules })) {
        if (typeof found === 'string') this.further.add(found);
        else this.undecided.push(found);
      }
    };
    for (const owner of this.packages) {
      // The further modules of one package may import another one.
      this.#addDeclared(owner);
      add(owner, this.reach >= REACH.modules);
      for (const path of this.further) this.#add(path);
      this.#followPossibleImports();
    }

    // The packages of a workspace may share the data at its root, without using its dependencies.
    const root = workspace.packageAt('.');
    if (this.packages.has(root)) return;
    for (const path of listedFiles(workspace.root, root)) files.add(path);
    add(root, false);
    for (const path of this.further) files.add(path);
  }

  #followImports(): void {
    for (let path = this.#unread.shift(); path !== undefined; path = this.#unread.shift()) {
      const [problem] = this.#readModule(path);
      if (problem) throw problem;
    }
  }

  /** The program may never load these modules. If it loads one that has a problem, that import fails. */
  #followPossibleImports(): void {
    for (let path = this.#unread.shift(); path !== undefined; path = this.#unread.shift()) this.#readModule(path);
  }

  /** Adds what the module imports, and returns its problems. */
  #readModule(path: string): Error[] {
    let code: string;
    try {
      code = compile(path, readText(this.workspace.root, path), (source) => this.#stripNotingEnums(source, path));
    } catch (error) {
      return [located(error as Error, placeInHeader(error as Error) ?? `${path}:1`)];
    }

    this.reach = Math.max(this.reach, reachOf(code));
    // On a robot, this name would otherwise belong to the list of libraries.
    const { manifestPath } = this.workspace.ownerOf(path);
    const readsManifest = this.reach > REACH.nothing && /\bpackage\.json['"`]/.test(code);
    if (readsManifest && this.workspace.isProject) this.#add(manifestPath);

    return findImports(code).flatMap(({ specifier, line }) => {
      const cause = this.#import(specifier, path);
      return cause ? [located(new UsageError(`cannot import \`${specifier}\`: ${cause}`), `${path}:${line}`)] : [];
    });
  }

  #stripNotingEnums(source: string, path: string): string {
    try {
      return this.#strip(source, path);
    } catch (error) {
      this.isPlain = false;
      throw error;
    }
  }

  /** Adds what `specifier` means in the module `importer`, or returns the obstacle. */
  #import(specifier: string, importer: string): string | undefined {
    if (specifier === PACKAGE_NAME || isBuiltin(specifier)) return undefined;
    if (/^(\/|file:)/.test(specifier)) return 'import a local file by its relative path';
    const hasFile = (path: string): boolean => isFile(this.workspace.root, path);

    const target = localTarget(specifier, importer);
    if (target !== undefined) {
      // In TypeScript, `x.js` means `x.ts` even if both exist, because the output of `tsc` may be outdated.
      const file = [...(importer.endsWith('ts') ? [sourceOf(target)] : []), ...candidates(target)].find(hasFile);
      if (file !== undefined && file !== target) this.#replaced.set(target, file);
      this.isPlain &&= file === target;
      return this.#importFile(file ?? target);
    }

    const scope = scopeOf(this.workspace, importer);
    const { alias, file, library } = resolveAlias(specifier, scope, this.aliasesIn(scope), hasFile) ?? {};
    if (file !== undefined || library !== undefined) {
      this.usesAliases = true;
      this.isPlain = false;
    }
    if (file !== undefined) return this.#importFile(file);
    if (alias?.isPackage)
      return 'this package of the workspace has no such file; check its `exports` and `main`, or build it';

    const obstacle = this.#importLibrary(library ?? specifier, importer);
    const isMissingFile = obstacle && alias && library === undefined && alias.pattern !== '*';
    return isMissingFile ? `the alias \`${alias.pattern}\` leads to no file` : obstacle;
  }

  #importFile(path: string): string | undefined {
    const obstacle = fileObstacle(this.workspace, path);
    if (obstacle === undefined) this.#add(path);
    return obstacle;
  }

  #importLibrary(specifier: string, importer: string): string | undefined {
    if (isBuiltin(specifier)) return undefined;
    const name = specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/');
    if (name === PACKAGE_NAME) return `a robot has only \`${PACKAGE_NAME}\`; keep tests in another file`;
    if (!LIBRARY_NAME.test(name))
      return 'neither `paths` in tsconfig.json nor `imports` in package.json has this alias';

    const { workspace } = this;
    const owner = workspace.ownerOf(importer);
    const isPeer = Object.hasOwn(recordOf(owner.manifest.members.peerDependencies), name);
    const around = enclosingFolders(importer).filter((folder) => workspace.folders.has(folder));
    const providers = [...around.map((folder) => workspace.packageAt(folder)), ...(isPeer ? this.packages : [])];
    const provider = providers.find(({ libraries }) => Object.hasOwn(libraries, name));
    const isInImage = this.home.manifest.image !== undefined && !workspace.members.has(name);
    if (provider === undefined && !isInImage) return missingDependency(workspace, owner, name);

    if (provider !== undefined) this.packages.add(provider);
    this.importsLibraries = true;
    this.reach = Math.max(this.reach, REACH.data);
    return undefined;
  }
}

function fileObstacle(workspace: Workspace, target: string): string | undefined {
  const { root } = workspace;
  if (!isWithin(target, '.')) {
    return 'it is outside the folder of the project, which has the workspace, the nearest package.json, or the main file';
  }
  if (target.split('/').includes('node_modules')) return 'import a library by its name';
  if (/\.c[jt]s$/.test(target)) return 'local modules must be ES modules';
  if (isFile(root, target)) {
    const owner = workspace.ownerOf(target);
    if (isExcluded(owner, target)) return `\`fleet.exclude\` in ${owner.manifestPath} leaves out ${target}`;
    return target.endsWith('.js') && COMMON_JS.test(readText(root, target))
      ? 'local modules must be ES modules'
      : undefined;
  }
  const stem = target.replace(MODULE, '').replace(/\/$/, '');
  const similar = ['.ts', '.mts', '.js', '.mjs', '/index.ts']
    .map((end) => stem + end)
    .find((name) => isFile(root, name));
  return similar === undefined ? 'there is no such file' : `write the whole name of the file ${similar}`;
}

/** The advice names no command that would fetch `name`, because a stranger may own that name in a registry. */
function missingDependency(workspace: Workspace, { manifest, manifestPath }: Package, name: string): string {
  if (manifest.exclude.includes(`node_modules/${name}`)) return `\`fleet.exclude\` in ${manifestPath} leaves it out`;

  const change = Object.hasOwn(recordOf(manifest.members.devDependencies), name)
    ? 'move it there from `devDependencies`'
    : workspace.members.has(name)
      ? `add \`"${name}": "${memberRange(workspace)}"\` there`
      : 'if it is a library, add it there';
  return `\`${name}\` is not in \`dependencies\` of ${manifestPath}; ${change}, and run ${installCommand(workspace)}`;
}
