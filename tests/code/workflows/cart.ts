// A cart that continues as a new job after each item, for which it needs a request and an event.
import { type Step, workflow } from 'fleet-workflows';
import { type Input, type Outside, visit } from './outside.ts';

async function pack(step: Step, outside: Outside): Promise<void> {
  step.progress(1, 2, 'boxes');
  await visit(step, outside);
}

const countdown = workflow('test/countdown', '1.0.0', (job, { left }: { left: number }) =>
  left ? job.continueAsNew({ left: left - 1 }) : 'done',
);

workflow('test/cart', '1.0.0', async (job, { outside, items = [] }: Input & { items?: string[] }) => {
  const request = await job.receive<string | null>('next', ['add', 'close']);
  if (request.type === 'close') {
    await job.step('pack', pack, { input: outside });
    return [await job.child('awaited', countdown, { left: 2 }), await job.detach('detached', countdown, { left: 1 })];
  }

  if (request.data === null) {
    request.reject('no item');
  } else {
    items.push(`${request.data} ${await job.listen<number>('price', { type: 'price' })}`);
    job.setState(items);
    request.respond(items.length);
  }
  return job.continueAsNew({ outside, items });
});
