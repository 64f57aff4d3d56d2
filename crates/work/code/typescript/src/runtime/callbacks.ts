// Finds the work of a step that has no promise: what would keep Node.js running, such as a subprocess or a timer.
//
// Libraries keep connections and timers on purpose. So a step waits only for those of the user's own code, and only
// those keep the process from serving another job.

import { createHook } from 'node:async_hooks';
import { scopes } from './scope.ts';
import { creators, frames, isOwnFrame, originOfCall, place } from './traces.ts';

/** The user's frame is below many of Node.js. */
const FRAMES_MAX = 30;
const SWEEP_SIZE_MIN = 100;
const PROGRAM = /^(PROCESSWRAP|WORKER)$/;
const HANDLE = /^(Timeout|Immediate|TCPWRAP|TCPSERVERWRAP|UDPWRAP)$/;
/** These end with their only callback. */
const OPERATION = /^(FSREQCALLBACK|FSREQPROMISE|GETADDRINFOREQWRAP|QUERYWRAP)$/;
const TIMERS = /node:(internal\/)?timers|at new Promise /;

/** A resource of Node.js. A connection that is used again is in `handle`. */
interface Resource {
  hasRef?(): boolean;
  _destroyed?: boolean;
  handle?: Resource;
}

interface Source {
  attempt: Callbacks;
  type: string;
  resource: Resource;
  origin: Error;
  isRaced?: boolean;
}

/** The sources of all attempts, also of ended ones, by their ids. */
const sources = new Map<number, Source>();
let sweepSize = SWEEP_SIZE_MIN;

const hook = createHook({
  init: (id, type, _, resource) => type !== 'PROMISE' && scopes.getStore()?.work?.callbacks.add(id, type, resource),
  after: (id) => sources.has(id) && OPERATION.test((sources.get(id) as Source).type) && sources.delete(id),
});

/** The sources of callbacks of one attempt. */
export class Callbacks {
  constructor() {
    hook.enable();
  }

  /** Notes the resource that is being created. */
  add(id: number, type: string, resource: Resource): void {
    if (![PROGRAM, HANDLE, OPERATION].some((kind) => kind.test(type))) return;
    if (sources.size >= sweepSize) sweep();

    sources.set(id, { attempt: this, type, resource: resource.handle ?? resource, origin: originOfCall(FRAMES_MAX) });
  }

  /** Notes a race, which may leave its time limit behind. */
  race(): void {
    for (const source of sources.values()) source.isRaced ||= source.attempt === this;
  }

  /** The place of some work that is unfinished, or else `fallback` if its place is unknown. */
  firstPlace(hasLosers: boolean, fallback: string): string | undefined {
    const own = [...sources.values()].filter((source) => source.attempt === this && isActive(source));
    for (const { type, origin, isRaced } of own) {
      const stack = creators(origin).join('\n');
      if (type === 'Timeout' && isRaced && (!hasLosers || stack.includes('at new Promise '))) continue;

      const callers = frames({ stack });
      // An operation such as `writeFile` goes on in callbacks of Node.js itself.
      const isContinued = OPERATION.test(type) && callers.length === 0;
      if (PROGRAM.test(type) || isContinued || isOwnFrame(callers[0])) return place(callers) ?? fallback;
    }
    return undefined;
  }
}

/** Whether a callback of the user's own code could run during a later job. */
export function hasLeftCallbacks(): boolean {
  sweep();
  return [...sources.values()].some(isOwn);
}

/** Whether it keeps Node.js running. */
function isActive({ type, resource }: Source): boolean {
  return OPERATION.test(type) || (!resource._destroyed && resource.hasRef?.() === true);
}

/** Whether the user's code has started it without a library. Node.js also sets timers for its own purposes. */
function isOwn({ type, origin }: Source): boolean {
  const lines = creators(origin);
  if (type === 'Timeout') return isOwnFrame(lines.find((line) => !TIMERS.test(line)));
  return isOwnFrame(frames({ stack: lines.join('\n') })[0]);
}

function sweep(): void {
  for (const [id, source] of sources) {
    if (source.type === 'Timeout' ? source.resource._destroyed : !isActive(source)) sources.delete(id);
  }
  sweepSize = Math.max(SWEEP_SIZE_MIN, 2 * sources.size);
}
