// The parts of the messages between a robot and this package. See `docs/internals/code.md`.

import type { Exception, Problem } from './errors.ts';
import type { Json } from './values.ts';

/** An error of this process. */
export interface Failure {
  title: string;
  detail: string;
  final?: boolean;
  step?: string;
  exception?: Exception;
}

/** The end of a function. */
export type Outcome = { value: Json } | { error: Failure };

/** The kinds of steps. */
export type Kind = 'step' | 'call' | 'child' | 'detach' | 'sleep' | 'listen' | 'emit' | 'approve';

/** The kinds of steps that have no effects. */
export const WAITS: Kind[] = ['sleep', 'listen', 'approve'];

/** A step that the workflow function has asked for. Its further members depend on its kind. */
export interface Request {
  name: string;
  /** The file and line, such as `invoice.ts:12`. */
  at: string;
  kind: Kind;
  [member: string]: Json;
}

/** The end of a step. */
export interface Result {
  name: string;
  atMs: number;
  value?: unknown;
  error?: Problem;
}

/** What the workflow function has done with new results. */
export interface Turn {
  requests: Request[];
  /** All steps that the function has left without reading their results. */
  left?: Record<string, Left>;
  end?: Outcome;
  notices?: Notice[];
  /** Only if the function continues as new: the listeners that it has not read. */
  unread?: string[];
}

/** News for the callers of a job. */
export type Notice =
  | { state: Json }
  | { taken: string }
  | { response: { id: string; value: Json } }
  | { rejection: { id: string; message: string } };

/** How far the function of a step has come. */
export interface Progress {
  step: string;
  done: number;
  total: number | undefined;
  message: string;
}

/** How a step was left: it has lost a race, it has lost one among listeners, or it was cancelled. */
export type Left = 'lost' | 'resting' | 'cancelled';

/** The facts of a job. */
export interface Start {
  id: string;
  seed: string;
  startedMs: number;
  scheduledMs?: number | null;
  site: string;
  version: string;
  input: unknown;
  /** The absolute path of the job's folder. */
  folder?: string | null;
}

/** One attempt of a step's function. */
export interface Attempt {
  name: string;
  key: string;
  attempt: number;
  secrets: Record<string, unknown>;
  onProgress?: (progress: Progress) => void;
}

/** Texts by their relative paths. */
export type Files = Record<string, string>;
