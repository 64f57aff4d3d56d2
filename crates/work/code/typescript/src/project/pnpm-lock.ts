// Reads `pnpm-lock.yaml` in the formats 6 and 9.

import { UsageError } from '../errors.ts';
import { recordOf } from './disk.ts';
import { catalogRange, type Library, type Lock, pick, PLATFORM, refuseLocal, refusePatch, splitName } from './lock.ts';
import { dependenciesOf } from './manifest.ts';
import { parseYaml } from './yaml.ts';

type Entry = Record<string, unknown>;

export class PnpmLock implements Lock {
  readonly builds: string[] | 'all';
  readonly #lock: Entry;
  readonly #settings: Entry;
  readonly #packages: Record<string, Entry>;
  /** The dependencies of each library. Format 6 has them in `packages`. */
  readonly #snapshots: Record<string, Entry>;

  /** `members` are those of the `package.json` beside the lock file, and `settings` those of `pnpm-workspace.yaml`. */
  constructor(text: string, members: Entry, settings: Entry) {
    this.#lock = parseYaml(text);
    const format = Number.parseInt(String(this.#lock.lockfileVersion), 10);
    if (format !== 6 && format !== 9) {
      throw new UsageError(`Fleet reads the formats 6 and 9 of pnpm-lock.yaml, but not ${format}; use another pnpm`);
    }
    this.#settings = { ...recordOf(members.pnpm), ...settings };
    this.#packages = recordOf(this.#lock.packages);
    this.#snapshots = recordOf(this.#lock.snapshots ?? this.#packages);

    const { allowBuilds, onlyBuiltDependencies, dangerouslyAllowAllBuilds } = this.#settings;
    const allowed = Object.entries(recordOf(allowBuilds)).filter(([, value]) => String(value) === 'true');
    const names = [...allowed.map(([name]) => name), ...[onlyBuiltDependencies ?? []].flat().map(String)];
    // Before version 10, pnpm ran all scripts unless the project listed some.
    const isOld = format === 6 || /^pnpm@\d\./.test(String(members.packageManager));
    const runsAll = String(dangerouslyAllowAllBuilds) === 'true' || (isOld && onlyBuiltDependencies === undefined);
    this.builds = runsAll ? 'all' : names.map((name) => splitName(name)[0]);
  }

  pinned(folder: string, name: string, range: string): string | undefined {
    const importer = recordOf(this.#lock.importers ?? { '.': this.#lock })[folder];
    // A package that `file:` names is no importer.
    const copy = () => Object.entries(this.#snapshots).find(([id]) => /(?:^|@)file:([^(]*)/.exec(id)?.[1] === folder);
    const entry: unknown = dependenciesOf(importer ?? copy()?.[1])[name];
    const { specifier = range, version = entry } = recordOf(entry);
    if (typeof version !== 'string' || version.startsWith('link:')) return undefined;
    return this.#isCurrent(name, range, specifier) ? this.#idOf(name, version) : undefined;
  }

  library(id: string): Library {
    const key = id.replace(/\(.*/, '');
    const entry = this.#packages[id] ?? this.#packages[key];
    const [keyName, keyVersion] = splitName(key.replace(/^\//, ''));
    const name = String(entry?.name ?? keyName);
    const { integrity, tarball, repo, commit, directory } = recordOf<string>(entry?.resolution);
    if (entry === undefined || directory !== undefined || tarball?.startsWith('file:')) refuseLocal(name);
    if (id.startsWith(`${key}(patch_hash=`)) refusePatch(name);

    const snapshot = this.#snapshots[id];
    const dependencies = Object.entries(dependenciesOf(snapshot));
    const resolved = repo === undefined ? tarball : `git+${repo.replace(/^git\+/, '')}#${commit}`;
    return {
      name,
      version: String(entry.version ?? keyVersion),
      facts: { resolved, integrity, ...pick(entry, PLATFORM) },
      dependencies: Object.fromEntries(dependencies.map(([other, version]) => [other, this.#idOf(other, version)])),
      optional: Object.keys(recordOf(snapshot?.optionalDependencies)),
      peers: Object.keys(recordOf(entry.peerDependencies)),
    };
  }

  /** Whether the lock was made for the range, the catalogs and the overrides that the project has now. */
  #isCurrent(name: string, range: string, specifier: unknown): boolean {
    const overrides = recordOf(this.#lock.overrides);
    const hasOverrides = Object.entries(recordOf(this.#settings.overrides)).every(([key, value]) => {
      // The lock has the range to which a reference leads.
      return /^(\$|catalog:)/.test(String(value)) ? Object.hasOwn(overrides, key) : overrides[key] === value;
    });
    if (!hasOverrides) return false;
    if (specifier !== range) {
      return Object.entries(overrides).some(([key, value]) => key.includes(name) && value === specifier);
    }
    const locked = catalogRange({ catalogs: this.#lock.catalogs }, name, range);
    return (recordOf(locked).specifier ?? locked) === catalogRange(this.#settings, name, range);
  }

  /** For an alias, `version` is the whole id. */
  #idOf(name: string, version: string): string {
    const ids = [`${name}@${version}`, `/${name}@${version}`, version];
    return ids.find((id) => Object.hasOwn(this.#snapshots, id)) ?? ids[0];
  }
}
