// Lets a step wait for what it has written to file streams, because the process may end at any time afterwards.

import type { WriteStream } from 'node:fs';
import { setTimeout as pause } from 'node:timers';
import { warn } from '../errors.ts';
import { scopes } from '../runtime/scope.ts';

const POLL_MS = 2;
/** A corked stream or a pipe may never take its data. */
const POLLS_MAX = 2500;

/** The streams to which each running step has written. */
const written = new Map<string | undefined, Set<WriteStream>>();

/** Notes the writes of steps from now on. */
export function watchFiles(): void {
  const { prototype } = process.getBuiltinModule('node:fs').WriteStream;
  for (const name of ['write', 'end'] as const) {
    const original = prototype[name];
    Reflect.set(prototype, name, function (this: WriteStream, ...parameters: unknown[]): unknown {
      written.get(scopes.getStore()?.step)?.add(this);
      return Reflect.apply(original, this, parameters);
    });
  }
}

/** Calls `run`, and then waits until the system has what `step` has written. */
export async function flushingFiles<T>(step: string, run: () => Promise<T>): Promise<T> {
  const streams = new Set<WriteStream>();
  written.set(step, streams);
  const outcome = await run();
  written.delete(step);

  for (const stream of streams) {
    // Other steps may keep writing.
    const end = stream.bytesWritten + stream.writableLength;
    const isBehind = (): boolean => !stream.destroyed && stream.writableLength > 0 && stream.bytesWritten < end;
    for (let poll = 0; poll < POLLS_MAX && isBehind(); poll++) await new Promise((done) => pause(done, POLL_MS));
    if (isBehind()) warn(`step \`${step}\` has left data in a file stream, which may be lost; await the stream's end`);
  }
  return outcome;
}
