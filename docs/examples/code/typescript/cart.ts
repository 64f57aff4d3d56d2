// A cart that takes requests, and shows its items as the job's state.
//   fleetctl job send ID add --data '"tea"'
//   fleetctl job send ID checkout --wait
import { workflow } from 'fleet-workflows';
import { post } from './service.ts';

const input = {
  type: 'object',
  properties: { service: { type: 'string' }, items: { type: 'array', items: { type: 'string' } } },
  required: ['service', 'items'],
} as const;

export const cart = workflow('typescript/cart', { version: '1.0.0', input }, async (job, { service, items }) => {
  for (let number = 0; number < 500; number++) {
    job.setState(items);
    const request = await job.receive(`request-${number}`, ['add', 'remove', 'checkout']);

    if (request.type === 'add' && typeof request.data === 'string') {
      items.push(request.data);
      request.respond(items.length);
    } else if (request.type === 'remove' && typeof request.data === 'string' && items.includes(request.data)) {
      items.splice(items.indexOf(request.data), 1);
      request.respond(items.length);
    } else if (request.type === 'checkout' && items.length > 0) {
      const order = await post<string>(job, 'order', `${service}/order`, { items });
      request.respond(order);
      return order;
    } else {
      request.reject('an item is missing');
    }
  }

  return job.continueAsNew({ service, items });
});
