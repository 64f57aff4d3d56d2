// Notices when a workflow function reads the clock or draws a random value, which a replay would not repeat. Calls by
// libraries do not count, because most of them, such as the time of a log line, never reach the workflow.

import { AsyncLocalStorage } from 'node:async_hooks';
import { syncBuiltinESMExports } from 'node:module';
import { UsageError } from '../errors.ts';
import { scopes } from './scope.ts';
import { isOwnFrame, place, rawFrames } from './traces.ts';

const CLOCK = ['reads the clock', 'job.now()'] as const;
const RANDOM = ['draws a random value', 'job.random() or job.uuid()'] as const;
/** These libraries only draw random values for their caller. */
const INTERMEDIARIES = /[\\/]node_modules[\\/](uuid|nanoid|ulid)[\\/]/;

type Source = typeof CLOCK | typeof RANDOM;

/** Collects such calls of the schema whose code is running. An exception there could be caught or lost. */
const schemaCalls = new AsyncLocalStorage<Source[]>();

/** Runs `use`, and fails if it made such a call, even in a library. Each replay parses the input again. */
export function withoutChance<T>(schema: string, use: () => T): T {
  const calls: Source[] = [];
  const checked = (value: T): T => {
    if (calls.length === 0) return value;
    const [action, replacement] = calls[0];
    throw new UsageError(`${schema} ${action}, and a replay gets another value; use ${replacement} in the function`);
  };

  const result = schemaCalls.run(calls, use);
  return result instanceof Promise ? (result.then(checked) as T) : checked(result);
}

/** Starts to observe the sources of such values. They work as before. Call it before a test can mock any module. */
export function watchChance(): void {
  const crypto = process.getBuiltinModule('node:crypto');
  observe(Math, ['random'], RANDOM);
  observe(crypto, ['randomUUID', 'randomBytes', 'randomInt', 'randomFillSync'], RANDOM);
  observe(crypto.webcrypto, ['randomUUID', 'getRandomValues'], RANDOM);
  observe(performance, ['now'], CLOCK);
  observe(Date, ['now'], CLOCK);
  globalThis.Date = Date.prototype.constructor = new Proxy(Date, {
    apply: (target) => (report(CLOCK), target()),
    construct(target, values, subclass) {
      if (values.length === 0) report(CLOCK);
      return Reflect.construct(target, values, subclass);
    },
  });
  syncBuiltinESMExports();
}

function observe<K extends string>(owner: Record<NoInfer<K>, object>, names: K[], source: Source): void {
  for (const name of names) {
    owner[name] = new Proxy(owner[name], {
      apply: (target, self, values) => (report(source), Reflect.apply(target as () => unknown, self, values)),
    });
  }
}

function report(source: Source): void {
  const calls = schemaCalls.getStore();
  if (calls !== undefined) return void calls.push(source);

  const [action, replacement] = source;
  const scope = scopes.getStore();
  if (scope === undefined || scope.step !== undefined) return;
  const caller = rawFrames(new Error()).find((frame) => !INTERMEDIARIES.test(frame) && !frame.endsWith('<anonymous>)'));
  if (!isOwnFrame(caller)) return;
  scope.complain(
    `the workflow is not deterministic: it ${action} outside a step, and a replay gets another value; ` +
      `use ${replacement}, or move this code into job.step() (${place([caller])})`,
  );
}
