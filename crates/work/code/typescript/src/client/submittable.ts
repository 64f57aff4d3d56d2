// The types of input and output that `submit` takes from a workflow that is written as code.

import type { Stored } from '../values.ts';
import type { WorkflowFunction } from '../workflow.ts';
import type { WorkflowChoice } from './request.ts';

/** A workflow with the input `I` and the output `O`, or its name. */
export type Submittable<I, O> = string | (Exclude<WorkflowChoice, string> & { readonly body?: WorkflowFunction<I, O> });

/** The input of any workflow in the union `W`. A list of different workflows has the input `never`, and no check. */
export type InputOf<W> = W extends { readonly body: WorkflowFunction<infer I, unknown> }
  ? [I] extends [never]
    ? unknown
    : Sendable<I> | (Record<string, never> extends I ? undefined | null : never)
  : unknown;

/** `T`, if it says nothing about a value or its members. Only the fleet can check such an input. */
export type Untyped<T> = unknown extends (string extends keyof T ? T[keyof T] : T) ? T : never;

/** The output of any workflow in the union `W`. */
export type OutputOf<W> = W extends { readonly body: WorkflowFunction<never, infer O> } ? Stored<O> : unknown;

/** `W`, if it needs no input. */
export type WithoutInput<W> = undefined extends InputOf<W> ? W : never;

/** The values whose JSON is a `T`, such as a date for a text. */
type Sendable<T> = T extends string
  ? T | { toJSON(): T }
  : T extends readonly (infer Item)[]
    ? Item[] extends T
      ? readonly Sendable<Item>[]
      : Readonly<T>
    : T extends object
      ? { [K in keyof T]: Sendable<T[K]> | (undefined extends T[K] ? undefined : never) }
      : T;
