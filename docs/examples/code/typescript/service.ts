// The samples' only effect: a POST request with JSON. The service must act only once for each idempotency key.
import { FinalError, type Json, type Step, type Steps, type Stored } from 'fleet-workflows';

/** The service has refused the request, so a retry would not help. */
export class Refused extends FinalError {}

export const RETRIES = { retries: 3, timeout: '2m' };

export async function send<Reply>(step: Step, request: { url: string; body: Json; key?: string }): Promise<Reply> {
  const { url, body, key = step.idempotencyKey } = request;
  const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': key };
  const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body), signal: step.signal });
  const text = await response.text();

  if (response.status === 422) throw new Refused(`${url} has refused the request`);
  if (!response.ok) throw new Error(`${url} responded with status ${response.status}`);
  return JSON.parse(text) as Reply;
}

/** Sends a request as the step `name`. */
export function post<Reply = Json>(steps: Steps, name: string, url: string, body: Json): Promise<Stored<Reply>> {
  return steps.step(name, send<Reply>, { input: { url, body }, ...RETRIES });
}
