// Books all parts of a trip, or cancels them in reverse order.
import { StepError, workflow } from 'fleet-workflows';
import { post, Refused, RETRIES, send } from './service.ts';

const input = {
  type: 'object',
  properties: { service: { type: 'string' }, trip: { type: 'string' } },
  required: ['service', 'trip'],
} as const;

const settings = { version: '1.0.0', input, cleanup: '10m' };

export const bookTrip = workflow('typescript/saga', settings, async (job, { service, trip }) => {
  try {
    await job.saga(async (saga) => {
      for (const part of ['flight', 'hotel']) {
        const booking = { trip, part };
        // This comes first, because a booking may succeed although its response is lost.
        saga.undo(part, send, { input: { url: `${service}/cancel`, body: booking }, ...RETRIES });
        await post(job, part, `${service}/book`, booking);
      }
    });
  } catch (error) {
    if (error instanceof StepError && error.isA(Refused)) return `no ${error.step}`;
    throw error;
  }
  return 'booked';
});
