// Pays an expense if a person approves it in time, as with `fleetctl approval grant ID`.
import { StepError, workflow } from 'fleet-workflows';
import { post } from './service.ts';

const input = {
  type: 'object',
  properties: { service: { type: 'string' }, claim: { type: 'string' }, within: { type: 'string' } },
  required: ['service', 'claim'],
} as const;

export const expense = workflow('typescript/approval', { version: '1.0.0', input }, async (job, given) => {
  const { service, claim, within = '3d' } = given;
  try {
    await job.approve('review', { title: `Pay the claim ${claim}?`, within });
  } catch (error) {
    if (!(error instanceof StepError && (error.denied || error.timedOut))) throw error;
    const reason = error.denied ? 'denied' : 'expired';
    await post(job, 'decline', `${service}/decline`, { claim, reason });
    return reason;
  }

  await post(job, 'pay', `${service}/pay`, { claim });
  return 'paid';
});
