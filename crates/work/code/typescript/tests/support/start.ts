// The facts of a job, for tests that run an execution by themselves.

export const START = { id: 'j', seed: 'j', startedMs: 0, site: 'local', version: '1.0.0', input: {} };
