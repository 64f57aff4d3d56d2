// Serves tasks as the tools of an MCP server on standard input and output. No call depends on an earlier one.

import { dirname } from 'node:path';
import { Channel } from '../channel.ts';
import { UsageError, warn } from '../errors.ts';
import { Step, storedResult } from '../runtime/attempt.ts';
import { describe, setRoot } from '../runtime/traces.ts';
import { isRecord, parseExactly, toJson } from '../values.ts';
import { settingNames } from './settings.ts';
import { ArgumentError } from './standard.ts';
import type { Task } from './task.ts';

/** The versions of MCP, the latest first. */
const VERSIONS = ['2025-11-25', '2025-06-18', '2025-03-26', '2024-11-05'];

type Tasks = readonly Task<never>[];
type Members = Record<string, unknown>;

/** Answers requests until the input ends. */
export async function serve(tasks: Tasks): Promise<void> {
  checkTasks(tasks);
  for (const { name, settings } of tasks) {
    const names = settingNames(settings);
    if (names) warn(`the task \`${name}\` is a tool here, without its ${names}; use \`try\` and \`timeout\` in YAML`);
  }
  setRoot(dirname(process.argv[1] ?? '/'));
  const channel = new Channel();
  process.stdout.write = process.stderr.write.bind(process.stderr);
  let queue = Promise.resolve();
  const answer = async (line: string): Promise<void> => {
    const response = await respond(tasks, line);
    if (response) channel.write(`${JSON.stringify({ jsonrpc: '2.0', ...response })}\n`);
  };
  await channel.read(Buffer.alloc(0), (line) => (queue = Promise.all([queue, answer(line)]).then(() => {})));
  await queue;
}

function checkTasks(tasks: Tasks): void {
  if (!Array.isArray(tasks) || tasks.length === 0 || tasks.some((task) => typeof task?.body !== 'function')) {
    throw new UsageError('serve() needs a list of tasks, such as serve([book, cancel])');
  }
  const names = tasks.map(({ name }) => name);
  const repeated = names.find((name, index) => names.indexOf(name) !== index);
  if (repeated !== undefined) throw new UsageError(`two tasks have the name \`${repeated}\``);
}

/** The response to a line. A notification has none. */
async function respond(tasks: Tasks, line: string): Promise<object | undefined> {
  const refuse = (id: unknown, code: number, message: string): object => ({ id, error: { code, message } });
  let request: unknown;
  try {
    request = line.trim() === '' ? {} : parseExactly(line);
  } catch (error) {
    return refuse(null, -32700, `the message is not JSON: ${(error as Error).message}`);
  }
  if (!isRecord(request) || typeof request.id === 'bigint') return refuse(null, -32600, 'the message is not a request');
  const { id, method } = request;
  if (id === undefined || method === undefined) return undefined;
  const parameters = isRecord(request.params) ? request.params : {};
  switch (method) {
    case 'initialize': {
      const protocolVersion = VERSIONS.find((version) => version === parameters.protocolVersion) ?? VERSIONS[0];
      const serverInfo = { name: 'fleet-workflows', version: '1' };
      return { id, result: { protocolVersion, capabilities: { tools: {} }, serverInfo } };
    }
    case 'ping':
      return { id, result: {} };
    case 'tools/list': {
      const tools = tasks.map(({ name, description, input }) => ({ name, description, inputSchema: input }));
      return { id, result: { tools } };
    }
    case 'tools/call':
      return { id, result: await call(tasks, parameters) };
    default:
      return refuse(id, -32601, `there is no method \`${method}\``);
  }
}

async function call(tasks: Tasks, { name, arguments: input, _meta }: Members): Promise<object> {
  const task = tasks.find((item) => item.name === name);
  if (!task) return failure(`there is no tool \`${name}\`; use ${tasks.map((item) => item.name).join(', ')}`);
  const key = (_meta as { 'fleet/idempotencyKey'?: string } | undefined)?.['fleet/idempotencyKey'];
  let value;
  try {
    value = toJson(input ?? {}, `the arguments of task \`${name}\``);
  } catch (error) {
    return failure((error as Error).message);
  }
  try {
    const step = new Step(task.name, { key });
    value = storedResult(await task.body(step, value as never), `task \`${name}\``);
  } catch (error) {
    if (error instanceof ArgumentError) return failure(error.message);
    const { title, detail } = describe(error);
    return failure(`${title}: ${detail}`, 'runtime', 500);
  }
  // MCP allows only objects here.
  const structuredContent = isRecord(value) ? value : { result: value };
  const content = [{ type: 'text', text: JSON.stringify(structuredContent) }];
  return { content, structuredContent, _meta: { 'fleet/hasState': false } };
}

function failure(text: string, type = 'validation', status = 400): object {
  const _meta = { 'fleet/hasState': false, 'fleet/error': { type, status } };
  return { content: [{ type: 'text', text }], isError: true, _meta };
}
