// Ships an order if the webhook of its payment arrives before a timer ends.
//   fleetctl trigger create paid --webhook --auth header --secret @key.txt --input body --workflow typescript/paid
import { workflow } from 'fleet-workflows';
import { post } from './service.ts';

const body = { type: 'object', properties: { order: { type: 'string' } }, required: ['order'] } as const;

/** Turns the webhook's body into an event about one order. */
export const paid = workflow('typescript/paid', { version: '1.0.0', input: body }, async (job, { order }) => {
  await job.emit('announce', { type: 'order.paid', subject: order });
});

const input = {
  type: 'object',
  properties: { service: { type: 'string' }, order: { type: 'string' }, within: { type: 'string' } },
  required: ['service', 'order'],
} as const;

export const payment = workflow('typescript/payment', { version: '1.0.0', input }, async (job, given) => {
  const { service, order, within = '1h' } = given;
  await post(job, 'bill', `${service}/bill`, { order });

  // The listener also receives an event that arrived during the previous step.
  const confirmation = job.listen('paid', { type: 'order.paid', subject: order }).then(() => true);
  const isPaid = await Promise.race([confirmation, job.sleep('due', within).then(() => false)]);
  if (!isPaid) {
    await post(job, 'void', `${service}/void`, { order });
    return 'expired';
  }

  await post(job, 'ship', `${service}/ship`, { order });
  return 'shipped';
});
