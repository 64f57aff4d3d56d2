// Reads `yarn.lock`: that of Yarn 1, and the YAML of later versions.

import { UsageError } from '../errors.ts';
import { recordOf } from './disk.ts';
import { catalogRange, type Library, type Lock, refuseLocal, refusePatch, splitName } from './lock.ts';
import { dependenciesOf } from './manifest.ts';
import { parseYaml } from './yaml.ts';

type Entry = Record<string, unknown>;

/** Robots fetch the libraries of the public registry from the registry that they are set to use. */
const PUBLIC_REGISTRY = /^https?:\/\/registry\.(yarnpkg\.com|npmjs\.org)(\/|$)/;
/** From this format on, Yarn runs no scripts of libraries by default. */
const FORMAT_WITHOUT_SCRIPTS = 9;

/** The entries of a lock file by each `name@range` that they satisfy. Such a key is also the id. */
function entriesOf(lock: Entry): Map<string, { id: string; entry: Entry }> {
  const all = Object.entries(lock).flatMap(([keys, entry]) => {
    const ids = keys.split(', ');
    return ids.map((key) => [key, { id: ids[0], entry: recordOf(entry) }] as const);
  });
  return new Map(all);
}

function refuseIncomplete(key: string): never {
  throw new UsageError(`yarn.lock has no entry for ${key}; run \`yarn install\` beside it`);
}

/** `members` are those of the `package.json` beside the lock file, and `settings` those of `.yarnrc.yml`. */
export function parseYarnLock(text: string, members: Entry, settings: Entry): Lock {
  return /^__metadata:/m.test(text) ? new ModernLock(text, members, settings) : new ClassicLock(text);
}

class ClassicLock implements Lock {
  readonly builds = 'all';
  readonly #entries: ReturnType<typeof entriesOf>;

  constructor(text: string) {
    const withKeys = text.replace(/^([^\s#].*):(?=\r?$)/gm, (_, keys: string) => `"${keys.replaceAll('"', '')}":`);
    this.#entries = entriesOf(parseYaml(withKeys.replace(/^( +\S+) (?=\S)/gm, '$1: ')));
  }

  pinned(_: string, name: string, range: string): string | undefined {
    return this.#entries.get(`${name}@${range}`)?.id;
  }

  library(id: string): Library {
    const { entry } = this.#entries.get(id) ?? refuseIncomplete(id);
    const [alias, range] = splitName(id);
    const name = range.startsWith('npm:') ? splitName(range.slice('npm:'.length))[0] : alias;
    const source = String(entry.resolved ?? 'file:');
    if (source.startsWith('file:')) refuseLocal(name);

    const [address, digest] = source.split('#');
    const isGit = /^git|\.git$/.test(address);
    const resolved = isGit ? source.replace(/^(?!git)/, 'git+') : PUBLIC_REGISTRY.test(address) ? undefined : address;
    const checksum = digest && !isGit ? `sha1-${Buffer.from(digest, 'hex').toString('base64')}` : undefined;
    const dependencies = Object.entries(dependenciesOf(entry)).map(([other, wanted]) => {
      return [other, this.pinned('', other, wanted) ?? refuseIncomplete(`${other}@${wanted}`)];
    });
    return {
      name,
      version: String(entry.version),
      facts: { resolved, integrity: entry.integrity ?? checksum },
      dependencies: Object.fromEntries(dependencies),
      optional: Object.keys(recordOf(entry.optionalDependencies)),
      peers: [],
    };
  }
}

class ModernLock implements Lock {
  readonly builds: string[] | 'all';
  readonly #entries: ReturnType<typeof entriesOf>;
  readonly #resolutions: [string, string][];
  readonly #settings: Entry;

  constructor(text: string, members: Entry, settings: Entry) {
    const lock = parseYaml(text);
    this.#entries = entriesOf(lock);
    this.#resolutions = Object.entries(recordOf(members.resolutions));
    this.#settings = settings;

    const isOld = Number(recordOf(lock.__metadata).version) < FORMAT_WITHOUT_SCRIPTS;
    const built = Object.entries(recordOf(members.dependenciesMeta)).filter(([, meta]) => recordOf(meta).built);
    this.builds = String(settings.enableScripts ?? isOld) === 'true' ? 'all' : built.map(([key]) => splitName(key)[0]);
  }

  pinned(_: string, name: string, range: string): string | undefined {
    const id = this.#idOf(name, String(catalogRange(this.#settings, name, range)));
    return id === undefined || /@workspace:/.test(String(this.#entries.get(id)?.entry.resolution)) ? undefined : id;
  }

  library(id: string): Library {
    const { entry } = this.#entries.get(id) ?? refuseIncomplete(id);
    const [name, reference] = splitName(String(entry.resolution));
    const version = String(entry.version);
    const dependencies = Object.entries(dependenciesOf(entry)).map(([other, range]) => {
      return [other, this.#idOf(other, range, name) ?? refuseIncomplete(`${other}@${range}`)];
    });
    // Such as `os=linux & cpu=x64`. Alternatives are rare, and the installer reads them from the library.
    const conditions = String(entry.conditions)
      .split(' & ')
      .flatMap((part) => {
        const [, key, value] = /^(os|cpu|libc)=(\w+)$/.exec(part) ?? [];
        return key === undefined ? [] : [[key, [value]]];
      });
    const meta = Object.entries(recordOf(entry.dependenciesMeta));
    return {
      name,
      version,
      // The checksum is that of Yarn's own archive, so npm cannot verify it.
      facts: { resolved: this.#addressOf(name, version, reference), ...Object.fromEntries(conditions) },
      dependencies: Object.fromEntries(dependencies),
      optional: meta.filter(([, settings]) => recordOf(settings).optional === 'true').map(([other]) => other),
      peers: Object.keys(recordOf(entry.peerDependencies)),
    };
  }

  #idOf(name: string, wanted: string, parent?: string): string | undefined {
    const bare = (range: string): string => range.replace(/^npm:/, '');
    const replacement = this.#resolutions.find(([pattern]) => {
      const [, from, key = '', range] =
        /^(?:((?:@[^/]+\/)?[^@/][^/]*)\/)?((?:@[^/]+\/)?[^@/]+)(?:@(.*))?$/.exec(pattern) ?? [];
      const hasParent = from === undefined || from === '**' || splitName(from)[0] === parent;
      return key === name && hasParent && (range === undefined || bare(range) === bare(wanted));
    });
    const range = replacement?.[1] ?? wanted;
    if (range.startsWith('patch:')) refusePatch(name);
    if (/^(file|link|portal):/.test(range)) refuseLocal(name);
    return (this.#entries.get(`${name}@${range}`) ?? this.#entries.get(`${name}@npm:${range}`))?.id;
  }

  /** The lock does not say which registry has a library. A private one must not be sought in the public registry. */
  #addressOf(name: string, version: string, reference: string): string | undefined {
    if (/#commit=/.test(reference)) return reference.replace(/^(?!git)/, 'git+').replace('#commit=', '#');
    if (/^https?:/.test(reference)) return reference;
    if (!reference.startsWith('npm:')) refuseLocal(name);
    const archive = new URLSearchParams(reference.split('::')[1]).get('__archiveUrl');
    if (archive !== null) return archive;

    const scope = recordOf(recordOf(this.#settings.npmScopes)[/^@([^/]+)/.exec(name)?.[1] ?? '']);
    const registry = scope.npmRegistryServer ?? this.#settings.npmRegistryServer;
    if (typeof registry !== 'string' || PUBLIC_REGISTRY.test(registry)) return undefined;
    if (!/^https?:\/\/[^@/$]+(\/[^$]*)?$/.test(registry)) {
      throw new UsageError('write `npmRegistryServer` in .yarnrc.yml as an address without variables and credentials');
    }
    return `${registry.replace(/\/$/, '')}/${name}/-/${name.split('/').at(-1)}-${version}.tgz`;
  }
}
