// Runs the exit hooks. Only the exit status reports their problems, because a text may have the secrets of any job.

import { AsyncLocalStorage, createHook } from 'node:async_hooks';
import { Work } from '../runtime/unfinished.ts';

/** How long exit hooks may take. The robot kills the process a little later. */
const EXIT_MS_MAX = 1000;
const HOOK_FAILED = 70;
const HOOK_CUT_OFF = 71;

/** The real function, which steps cannot call. */
export const exit = process.exit.bind(process);

/** Lets libraries flush their buffers. Node.js itself emits no `beforeExit` while a connection or a timer is open. */
export function exitAfterHooks(): void {
  process.exitCode = 0;
  process.exit = (code) => exit(code ? HOOK_FAILED : process.exitCode);
  for (const event of ['uncaughtException', 'unhandledRejection']) process.removeAllListeners(event).on(event, fail);

  const hooks = process.listeners('beforeExit');
  process.removeAllListeners('beforeExit');
  if (hooks.length === 0) end();

  setTimeout(async () => {
    for (const isUnfinished of checks) if (await isUnfinished()) process.exitCode = HOOK_CUT_OFF;
    end();
  }, EXIT_MS_MAX).unref();
  const checks = hooks.map(start);
}

/** Returns a check whether `hook` is unfinished. That the process still runs proves nothing, because pools keep it. */
function start(hook: (code: number) => unknown): () => Promise<boolean> {
  const work = new Work();
  const inside = new AsyncLocalStorage<Work>();
  createHook({
    init: (id, type, _, resource) =>
      type === 'PROMISE' ? inside.getStore()?.add(id) : inside.getStore()?.callbacks.add(id, type, resource),
  }).enable();

  try {
    const result = inside.run(work, () => hook.call(process, 0));
    if (result instanceof Promise) {
      let isPending = true;
      void result.catch(fail).then(() => (isPending = false));
      return async () => isPending;
    }
  } catch {
    fail();
  }
  return async () => (await work.finish(0, true, '')) !== undefined;
}

function fail(): void {
  process.exitCode = HOOK_FAILED;
}

function end(): void {
  try {
    exit();
  } catch {
    // A listener of `exit` has thrown. The second call runs none.
    exit(HOOK_FAILED);
  }
}
