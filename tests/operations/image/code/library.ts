import { workflow } from 'fleet-workflows';
import ms from 'ms';

export const library = workflow('tests/typescript', { version: '1.0.0' }, (job) =>
  job.step('use', (): string => `A minute has ${ms('1m')} ms`),
);
