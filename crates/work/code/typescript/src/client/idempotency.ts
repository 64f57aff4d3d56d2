// Idempotency keys, with which a repeated request adds no second job or event.

import { randomUUID } from 'node:crypto';
import { FleetError, invalid, withUnknownOutcome } from './errors.ts';

/** Runs `call` with the given key or a new one. An error gets the key, so that the caller can repeat the call. */
export async function keyed<T>(given: string | undefined, call: (key: string) => Promise<T>): Promise<T> {
  if (given !== undefined && (typeof given !== 'string' || given === '')) {
    throw invalid('the key must be a text that is not empty');
  }
  const key = given ?? randomUUID();
  try {
    return await call(key);
  } catch (error) {
    if (!(error instanceof FleetError)) throw error;
    error.key = key;
    throw error.outcomeUnknown ? withUnknownOutcome(error) : error;
  }
}

/**
 * The job that already has the key, if `detail` reports one.
 *
 * A node before version 0.5 refuses a repeat if a newer version of the workflow was deployed in between. Nobody else
 * knows a generated key, so that job is then the one of the first attempt. A given key may have another input.
 */
export function jobOfConflict(detail: string): string | undefined {
  return /job ([0-9a-f-]{36}) already exists with different content/.exec(detail)?.[1];
}
