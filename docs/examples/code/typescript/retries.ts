// Sends a notice by mail, with growing pauses while the service is down. After a refusal, it sends a letter.
import { StepError, workflow } from 'fleet-workflows';
import { post, Refused, send } from './service.ts';

const input = {
  type: 'object',
  properties: { service: { type: 'string' }, customer: { type: 'string' } },
  required: ['service', 'customer'],
} as const;

export const notify = workflow('typescript/retries', { version: '1.0.0', input }, async (job, given) => {
  const { service, customer } = given;
  try {
    const mail = { url: `${service}/mail`, body: { customer } };
    await job.step('mail', send, { input: mail, retries: 10, retryDelay: '500ms', timeout: '2m' });
  } catch (error) {
    // After any other error, the mail may have been sent.
    if (!(error instanceof StepError && error.isA(Refused))) throw error;
    await post(job, 'letter', `${service}/letter`, { customer });
    return 'letter';
  }
  return 'mail';
});
