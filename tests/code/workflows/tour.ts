// A workflow with every kind of step, its child, and a workflow with a step that must not run twice.
import { type Step, workflow } from 'fleet-workflows';
import { type Input, type Outside, record, visit } from './outside.ts';

async function failAtFirst(step: Step, outside: Outside): Promise<number> {
  if (step.attempt === 1) {
    await record(step, outside, step.name);
    throw new Error('the first attempt fails');
  }
  return visit(step, outside);
}

const detour = workflow('test/detour', '1.0.0', (job, { outside }: Input) =>
  job.step('inner', visit, { input: outside }),
);

const settings = { version: '1.0.0', settings: { tools: { ledger: {} } } };
workflow('test/tour', settings, async (job, { outside, pause }: Input & { pause: number }) => {
  const step = (name: string) => job.step(name, visit, { input: outside });
  const first = await step('first');
  // A replay with other values would change this request, and fail.
  await job.emit('begun', { type: 'test.begun', data: [job.uuid(), job.random(), job.now().toISOString()] });
  const retried = await job.step('retried', failAtFirst, { input: outside, retries: 1, retryDelay: '10ms' });
  const tool = (await job.call('tool', 'ledger.book', { outside }, { once: false })).position;
  const before = job.now().getTime();
  await job.sleep('pause', `${pause}ms`);
  const slept = job.now().getTime() - before >= pause;
  await job.approve('sign');
  const paid = await job.listen('paid', { type: 'test.paid', subject: job.id });
  const inner = await job.child('child', detour, { outside });
  const inTurn = async () => [await step('left'), await step('middle')];
  const [right, [left, middle]] = await Promise.all([step('right'), inTurn()]);
  return { first, retried, tool, slept, paid, inner, left, right, middle, last: await step('last') };
});

workflow('test/once', '1.0.0', async (job, { outside }: Input) => {
  await job.step('pay', visit, { input: outside, once: true });
  await job.step('after', visit, { input: outside });
});
