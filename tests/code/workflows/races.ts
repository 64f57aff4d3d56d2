// Workflows whose events arrive while they wait for an approval.
import { type StepError, workflow } from 'fleet-workflows';

export const decision = workflow('test/decision', '1.0.0', async (job) => {
  await job.approve('open');
  const paid = job.listen('paid', { type: 'order.paid', subject: job.id }).then(() => 'paid');
  const cancelled = job.listen('cancelled', { type: 'order.cancelled', subject: job.id }).then(() => 'cancelled');
  return Promise.race([paid, cancelled]);
});

export const cart = workflow('test/cart', '1.0.0', async (job) => {
  await job.approve('open');
  const items: number[] = [];
  const checkout = job.listen<number>('checkout', { type: 'cart.checkout', subject: job.id });
  for (;;) {
    const added = job.listen<number>(`add-${items.length}`, { type: 'cart.add', subject: job.id });
    const item = await Promise.race([added, checkout]);
    // The checkout is the fourth event.
    if (item === 4) return items;
    items.push(item);
    await job.step(`save-${items.length}`, () => null);
  }
});

export const types = workflow('test/types', '1.0.0', async (job) => {
  await job.approve('open');
  const items: number[] = [];
  for (;;) {
    const filter = { type: ['cart.checkout', 'cart.add'], subject: job.id };
    const event = await job.listen<number>(`next-${items.length}`, filter);
    if (event.type === 'cart.checkout') return items;
    items.push(event.data);
  }
});

export const dunning = workflow('test/dunning', '1.0.0', async (job) => {
  const filter = { type: 'invoice.paid', subject: job.id };
  await Promise.race([job.listen('paid-0', filter).then(() => true), job.sleep('due', '10ms')]);
  await job.approve('send-reminder');
  return [await job.listen('paid-1', filter), await job.listen('paid-2', filter)];
});

export const withdrawn = workflow('test/withdrawn', '1.0.0', async (job) => {
  const filter = { type: 'invoice.paid', subject: job.id };
  const early = job.listen('early', filter).catch((error: StepError) => error.title);
  await job.sleep('pause', '10ms');
  job.cancel('early');
  await job.approve('open');
  return [await early, await job.listen('late', filter)];
});
