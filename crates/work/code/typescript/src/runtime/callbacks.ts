// Finds the work of a step that has no promise: what would keep Node.js running, such as a subprocess or a timer.
//
// Libraries keep connections and timers on purpose. So a step waits only for those of the user's own code, and only
// those and deferred calls count at the job's end. Before a compensation, a warning names all, except idle pools.

import { createHook, executionAsyncId, executionAsyncResource } from 'node:async_hooks';
import { warn } from '../errors.ts';
import type { Request } from '../protocol.ts';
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
const FETCH = /node:internal\/deps\/undici/;
/** A library's file such as `pg-pool/index.js` or `mysql2/lib/pool.js`. */
const POOL = /node_modules.*pool/i;
/** A library's function that closes a connection. Its timer only limits the wait for the other side. */
const CLOSING = /at (\S+\.)?(close|disconnect) .*node_modules/;

/** A resource of Node.js. A connection that is used again is in `handle`. */
interface Resource {
  hasRef?(): boolean;
  _destroyed?: boolean;
  /** The period of an interval. */
  _repeat?: number | null;
  handle?: Resource;
  bytesWritten?: number;
  /** The connection below TLS. */
  _parent?: Resource;
}

/** The run of a workflow, with its running attempts. */
interface Owner {
  readonly running: ReadonlySet<unknown>;
}

interface Source {
  attempt: Callbacks;
  type: string;
  resource: Resource;
  origin: Error;
  /** The origin of the first timer, if timers have set each other. */
  firstOrigin: Error;
  isRaced?: boolean;
}

/** The sources of all attempts, also of ended ones, by their ids. */
const sources = new Map<number, Source>();
let sweepSize = SWEEP_SIZE_MIN;
/** How many bytes each connection had sent when it last received some. */
const answeredBytes = new WeakMap<Resource, number>();

const hook = createHook({
  init: (id, type, _, resource) => type !== 'PROMISE' && scopes.getStore()?.work?.callbacks.add(id, type, resource),
  before: () => sources.size > 0 && noteAnswer(executionAsyncResource()),
  after: (id) => sources.has(id) && OPERATION.test((sources.get(id) as Source).type) && sources.delete(id),
});

/** The sources of callbacks of one attempt. */
export class Callbacks {
  /** Whether a warning has named the unfinished work of the attempt. */
  isReported = false;
  hasEnded = false;
  readonly #owner: Owner;
  readonly #request: Request;

  constructor(owner: Owner, request: Request) {
    this.#owner = owner;
    this.#request = request;
    hook.enable();
  }

  /** Names what the ended attempts of the run `owner` have left, whatever has started it. */
  static reportBeforeCleanup(owner: Owner): void {
    const mayAct = (source: Source): boolean => isActive(source) || isOwn(source);
    Callbacks.#report(owner, 'may act during the cleanup', mayAct);
  }

  /** Names the user's own work. A timer in a race or after `unref` is meant to be dropped. */
  static reportAtEnd(owner: Owner): void {
    const isWork = (source: Source): boolean =>
      isActive(source) && !(source.type === 'Timeout' && source.isRaced) && isOwn(source);
    Callbacks.#report(owner, 'ends with the job', isWork);
    Callbacks.reportDeferred(owner);
  }

  /** Names the deferred calls when the job may leave this process. */
  static reportDeferred(owner: Owner): void {
    Callbacks.#report(owner, 'may run late or never', isDeferredCall);
  }

  /** Names each attempt once. The robot names processes. */
  static #report(owner: Owner, risk: string, counts: (source: Source) => boolean): void {
    sweep();
    const steps = new Set<string>();
    const places = new Set<string>();
    for (const source of sources.values()) {
      const { attempt, type, origin } = source;
      if (attempt.#owner !== owner || !attempt.hasEnded || attempt.isReported) continue;
      if (type === 'PROCESSWRAP' || !counts(source) || isPooled(source, owner)) continue;

      attempt.isReported = true;
      steps.add(`\`${attempt.#request.name}\``);
      places.add(place(frames(origin).filter(isOwnFrame)) ?? attempt.#request.at);
    }
    if (steps.size === 0) return;

    const names = [...steps].join(', ');
    const subject = steps.size === 1 ? `step ${names} has` : `steps ${names} have`;
    const advice = `await, stop or close it in the step (${[...places].join(', ')})`;
    warn(`${subject} left a timer, a connection or a callback, which ${risk}; ${advice}`);
  }

  /** Notes the resource that is being created. */
  add(id: number, type: string, resource: Resource): void {
    if (![PROGRAM, HANDLE, OPERATION].some((kind) => kind.test(type))) return;
    if (sources.size >= sweepSize) sweep();

    const origin = originOfCall(FRAMES_MAX);
    const running = sources.get(executionAsyncId());
    const firstOrigin = running?.type === 'Timeout' && !running.resource._repeat ? running.firstOrigin : origin;
    sources.set(id, { attempt: this, type, resource: resource.handle ?? resource, origin, firstOrigin });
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

/** Notes a callback of `resource`. That of a connection delivers data. */
function noteAnswer(resource: Resource): void {
  const connection = resource._parent ?? resource;
  if (connection.bytesWritten !== undefined) answeredBytes.set(connection, connection.bytesWritten);
}

/** Whether `fetch` or a library only keeps it for other calls. */
function isPooled(source: Source, owner: Owner): boolean {
  const { type, resource, origin } = source;
  const lines = creators(origin);
  if (type === 'Timeout' || type === 'Immediate') {
    const creator = lines.find((line) => !TIMERS.test(line)) ?? '';
    return FETCH.test(creator) || POOL.test(creator);
  }
  if (type !== 'TCPWRAP' || (isOwn(source) && !lines.some((line) => FETCH.test(line)))) return false;

  // Steps share connections, so a running one may be waiting for the answer.
  return owner.running.size > 0 || answeredBytes.get(resource) === resource.bytesWritten;
}

/** Whether it is a single timer that the user's call has set, as that of a debounced function. Upkeep repeats. */
function isDeferredCall(source: Source): boolean {
  const { type, resource, firstOrigin, isRaced } = source;
  if (type !== 'Timeout' || resource._repeat || isRaced || !isActive(source)) return false;

  const lines = creators(firstOrigin);
  return lines.some(isOwnFrame) && !lines.some((line) => CLOSING.test(line));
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
