// The workflows of the rows `typescript.*`. `restate_service.mjs` has their peers.

import { workflow } from 'fleet-workflows';

const add = (_step: unknown, { left, right }: { left: number; right: number }) => left + right;

export const steps = workflow('wide/steps', '1.0.0', async (job, order: { count: number }) => {
  let total = 0;
  for (let position = 0; position < order.count; position++) {
    total = await job.step(`step${position}`, add, { input: { left: total, right: position } });
  }
  return total;
});

export const park = workflow('wide/park', '1.0.0', async (job, order: { start: number }) => {
  const total = await job.step('first', add, { input: { left: order.start, right: 10 } });
  await job.sleep('sleep', '1s');
  return await job.step('second', add, { input: { left: total, right: 100 } });
});
