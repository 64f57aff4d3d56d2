// Resizes and publishes photos, four at a time. The job's page shows the progress.
import { type Step, workflow } from 'fleet-workflows';
import { post, RETRIES, send } from './service.ts';

const WIDTHS = [200, 1200];

async function resize(step: Step, { service, photo }: { service: string; photo: string }): Promise<void> {
  for (const [done, width] of WIDTHS.entries()) {
    step.progress(done, WIDTHS.length, `${width} pixels`);
    // Each effect of a step needs its own key.
    await send(step, { url: `${service}/resize`, body: { photo, width }, key: `${step.idempotencyKey}-${width}` });
  }
}

const input = {
  type: 'object',
  properties: { service: { type: 'string' }, photos: { type: 'array', items: { type: 'string' } } },
  required: ['service', 'photos'],
} as const;

export const album = workflow('typescript/fanout', { version: '1.0.0', input }, (job, { service, photos }) => {
  let published = 0;

  async function publish(photo: string): Promise<string> {
    await job.step(`resize-${photo}`, resize, { input: { service, photo }, ...RETRIES });
    const link = await post<string>(job, `publish-${photo}`, `${service}/publish`, { photo });

    published += 1;
    job.setState({ published });
    return link;
  }

  return job.map(photos, publish, { limit: 4 });
});
