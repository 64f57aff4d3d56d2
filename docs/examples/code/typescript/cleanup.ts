// Lends a machine for a working day. It is also destroyed after an error or `fleetctl job cancel ID`.
import { workflow } from 'fleet-workflows';
import { post } from './service.ts';

const input = {
  type: 'object',
  properties: { service: { type: 'string' }, machine: { type: 'string' } },
  required: ['service', 'machine'],
} as const;

const settings = { version: '1.0.0', input, cleanup: '10m' };

export const lend = workflow('typescript/cleanup', settings, async (job, { service, machine }) => {
  try {
    // Even an interrupted request may have created the machine.
    await post(job, 'create', `${service}/create`, { machine });
    await job.sleep('use', '8h');
  } finally {
    await post(job.cleanup, 'destroy', `${service}/destroy`, { machine });
  }
});
