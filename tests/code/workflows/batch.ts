// A batch of payments that fails when the test's budget is used up.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { type Step, workflow } from 'fleet-workflows';
import { type Input, type Outside, record } from './outside.ts';

type Item = { outside: Outside; item: string };

async function pay(step: Step, { outside, item }: Item): Promise<void> {
  const budget = `${outside.holds}/${outside.label}-budget`;
  if (existsSync(budget)) {
    const left = readFileSync(budget, 'utf8');
    if (left === '') throw new Error('the bank is closed');
    writeFileSync(budget, left.slice(1));
  }
  await record(step, outside, item);
}

function note(step: Step, outside: Outside): Promise<number> {
  return record(step, outside, step.name);
}

workflow('test/payment', '1.0.0', (job, input: Item) => job.step('send', pay, { input }));

workflow(
  'test/batch',
  { version: '1.0.0', children: ['test/payment'] },
  async (job, { outside, items, kind }: Input & { items: string[]; kind: string }) => {
    await job.step('reserve', note, { input: outside });
    try {
      for (const [index, item] of items.entries()) {
        if (kind === 'children') await job.child(`pay-${index}`, 'test/payment', { outside, item });
        else await job.step(`pay-${index}`, pay, { input: { outside, item } });
      }
    } catch (error) {
      if (kind === 'saga') await job.step('release', note, { input: outside });
      throw error;
    }
  },
);
