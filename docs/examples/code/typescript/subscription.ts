// Charges a customer for years, until `fleetctl job send ID unsubscribe`. Each period is a new job.
import { StepError, workflow } from 'fleet-workflows';
import { post } from './service.ts';

const input = {
  type: 'object',
  properties: {
    service: { type: 'string' },
    customer: { type: 'string' },
    period: { type: 'string' },
    invoice: { type: 'integer' },
  },
  required: ['service', 'customer'],
} as const;

export const subscription = workflow('typescript/subscription', { version: '1.0.0', input }, async (job, given) => {
  const { service, customer, period = '30d', invoice = 1 } = given;
  await post(job, 'charge', `${service}/charge`, { customer, invoice });
  job.setState({ invoices: invoice });

  try {
    const request = await job.receive('period', 'unsubscribe', { timeout: period });
    request.respond();
  } catch (error) {
    if (error instanceof StepError && error.timedOut) return job.continueAsNew({ ...given, invoice: invoice + 1 });
    throw error;
  }

  await post(job, 'close', `${service}/close`, { customer });
  return { invoices: invoice };
});
