// A server of tasks for the tests.

import { serve, task } from '../../src/authoring.ts';

const line = { type: 'object', properties: { cents: { type: 'integer', minimum: 0 } }, required: ['cents'] } as const;

const book = task(
  'book',
  {
    description: 'Books an invoice.',
    input: {
      type: 'object',
      properties: { lines: { type: 'array', items: line }, currency: { enum: ['EUR', 'USD'] } },
      required: ['lines'],
    },
  },
  (step, { lines, currency = 'EUR' }) => {
    console.log('this must not reach the client');
    return { total: lines.reduce((sum, { cents }) => sum + cents, 0), currency, key: step.idempotencyKey };
  },
);
const count = task('count', { retries: 2 }, async () => 7);
const fail = task('fail', {}, () => Promise.reject(new RangeError('the ledger is closed')));

await serve([book, count, fail]);
