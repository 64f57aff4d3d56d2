// A model calls tools until it has an answer. Its replies are stored, so a replay takes the same path.
import { workflow } from 'fleet-workflows';
import { post } from './service.ts';

const TOOLS = ['search', 'ticket'];
const TURNS_MAX = 20;

type Reply = { text: string; tool?: string };

const input = {
  type: 'object',
  properties: { service: { type: 'string' }, question: { type: 'string' } },
  required: ['service', 'question'],
} as const;

export const agent = workflow('typescript/agent', { version: '1.0.0', input }, async (job, { service, question }) => {
  const messages = [`user: ${question}`];
  for (let turn = 0; turn < TURNS_MAX; turn++) {
    const { text, tool } = await post<Reply>(job, `model-${turn}`, `${service}/model`, { messages });
    if (!tool) return text;

    let result = 'unknown tool';
    if (TOOLS.includes(tool)) result = await post<string>(job, `tool-${turn}`, `${service}/${tool}`, { text });
    messages.push(`${tool}(${text}): ${result}`);
  }

  throw new Error(`the model has no answer after ${TURNS_MAX} turns`);
});
