// Workflows that show what happens to their process.
import { execSync, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { type Step, StepError, workflow } from 'fleet-workflows';
import { type Input, type Outside, visit } from './outside.ts';

// A slow import, which takes longer than the timeout below.
await setTimeout(1500);

async function hangOnce(step: Step): Promise<number> {
  if (step.attempt === 1) await setTimeout(600_000);
  return step.attempt;
}

async function outlast(step: Step, outside: Outside): Promise<void> {
  await visit(step, outside);
  await setTimeout(3000);
  await visit(step, outside, 'waited');
}

workflow('test/background', '1.0.0', (job) =>
  job.step('ids', () => [process.pid, Number(execSync('sleep 600 >/dev/null 2>&1 & echo $!'))]),
);

workflow('test/ids', '1.0.0', (job, { child }: { child?: boolean }) =>
  job.step('ids', () => (child ? [process.pid, spawn('sleep', ['600']).pid] : [process.pid])),
);

workflow('test/parking', '1.0.0', async (job, { child }: { child?: boolean }) => {
  const before = await job.step('before', () => (child ? [process.pid, spawn('sleep', ['600']).pid] : [process.pid]));
  await job.approve('wait');
  return [before, await job.step('after', () => [process.pid])];
});

// With this setting, the lease of a job ends as soon as the job does.
workflow('test/hook', { version: '1.0.0', settings: { onDisconnect: 'finish' } }, (job) =>
  job.step('add', (step) => {
    const file = `${process.env.XDG_CACHE_HOME}/${step.jobId}`;
    process.on('exit', () => writeFileSync(file, ''));
    return file;
  }),
);

workflow('test/restart', '1.0.0', async (job, { outside }: Input) => {
  const beside = job.step('beside', outlast, { input: outside });
  const attempt = await job.step('hang', hangOnce, { timeout: '1s', retries: 1, retryDelay: '10ms' });
  await job.step('after', visit, { input: outside });
  await beside;
  return attempt;
});

workflow('test/late', '1.0.0', async (job) => {
  const beside = job.step('beside', () => setTimeout(4000));
  const charged = await job.step('charge', () => setTimeout(2000, 'charged'), { timeout: '1s' });
  await beside;
  return charged;
});

async function block(): Promise<void> {
  await setTimeout(500);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
}

workflow('test/blocking', '1.0.0', (job) => {
  const beside = job.step('beside', () => setTimeout(2000, 'woken'));
  return Promise.all([job.step('block', block, { timeout: '1s' }).catch((error) => error.timedOut), beside]);
});

workflow('test/crash', '1.0.0', async (job) => {
  try {
    return await job.step('die', () => process.kill(process.pid, 'SIGKILL'));
  } catch (error) {
    if (!(error instanceof StepError)) throw error;
    return [error.status, await job.step('after', () => 'alive')];
  }
});

workflow('test/hanging', '1.0.0', (job, { outside }: Input) =>
  Promise.all(
    [0, 1, 2, 3, 4].map((n) =>
      job.step(`${n}`, (step) => visit(step, outside, 'all'), { timeout: '1s' }).catch((error) => error.timedOut),
    ),
  ),
);
