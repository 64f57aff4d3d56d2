// Tasks as tools, judged by the official MCP client and by the JSON Schema validator that it brings.

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { test } from 'node:test';
import { task } from '../src/authoring.ts';
import { close, mismatch } from '../src/tasks/schema.ts';

const folder = process.env.FLEET_MCP_SERVER_DIR;
assert.ok(folder, 'FLEET_MCP_SERVER_DIR is not set; run .ci/install and source target/test-tools.env');
const require = createRequire(join(folder, 'index.js'));

test('the official client lists and calls tasks', async (t) => {
  const { Client } = require('@modelcontextprotocol/sdk/client/index.js');
  const { StdioClientTransport } = require('@modelcontextprotocol/sdk/client/stdio.js');
  const client = new Client({ name: 'test', version: '1' });
  const errors: unknown[] = [];
  client.onerror = (error: unknown) => errors.push(error);
  const args = [join(import.meta.dirname, 'support/billing.ts')];
  await client.connect(new StdioClientTransport({ command: process.execPath, args, stderr: 'ignore' }));
  t.after(() => client.close());
  const call = (name: string, input?: object) =>
    client.callTool({ name, arguments: input, _meta: { 'fleet/idempotencyKey': 'k' } });

  const { tools } = await client.listTools();
  assert.deepEqual([tools.length, tools[0].description], [3, 'Books an invoice.']);
  assert.equal(tools[0].inputSchema.properties.lines.items.additionalProperties, false);
  const booked = await call('book', { lines: [{ cents: 1 }, { cents: 2 }] });
  assert.deepEqual(booked.structuredContent, { total: 3, currency: 'EUR', key: 'k' });
  assert.deepEqual(booked._meta, { 'fleet/hasState': false });
  assert.deepEqual((await call('count')).structuredContent, { result: 7 });
  for (const [name, input, type, message] of [
    ['book', { lines: [{ cents: '1' }] }, 'validation', /`input.lines\[0\].cents` must match type: "integer"/],
    ['book', { lines: [{ cents: 2 ** 60 }] }, 'validation', /cannot hold the integer/],
    ['book', { line: [] }, 'validation', /`input.line` is unknown/],
    ['absent', {}, 'validation', /no tool `absent`/],
    ['fail', {}, 'runtime', /^RangeError: the ledger is closed \(billing.ts:\d+\)/],
  ] as const) {
    const result = await call(name, input);
    assert.deepEqual([result.isError, result._meta['fleet/error'].type], [true, type]);
    assert.match(result.content[0].text, message);
  }
  assert.deepEqual(errors, []);
});

test('the server warns about settings that do not apply', () => {
  const { stderr } = spawnSync(process.execPath, [join(import.meta.dirname, 'support/billing.ts')], { input: '' });
  assert.deepEqual(String(stderr).match(/warning: the task .*;/g), [
    'warning: the task `count` is a tool here, without its `retries`;',
  ]);
});

test('arguments are checked as Ajv checks them', () => {
  const ajv = new (require('ajv/dist/2020'))({ strict: false, ownProperties: true });
  const schemas = [
    ...['string', 'number', 'integer', 'boolean', 'null', 'array', 'object', ['string', 'null']].map((type) => ({
      type,
    })),
    ...[{ const: { a: 1 } }, { enum: [0, 'a', [1]] }, { anyOf: [{ type: 'null' }, { properties: { a: {} } }] }],
    ...[{ minimum: 1 }, { maximum: 1 }, { minLength: 2 }, { maxLength: 1 }, { pattern: '^.$' }],
    ...[{ minItems: 1 }, { maxItems: 1 }, { items: { type: 'number' } }, { required: ['constructor'] }],
    ...[{ properties: { a: { type: 'string' } } }, { additionalProperties: { type: 'number' } }],
  ];
  const values: unknown[] = [
    null,
    true,
    0,
    1,
    1.5,
    '',
    'a',
    '😀',
    'ab',
    [],
    [1],
    [1, 'a'],
    {},
    { a: 1 },
    { a: '' },
    { constructor: 1 },
  ];
  for (const schema of schemas.map(close)) {
    const validate = ajv.compile(schema);
    for (const value of values) {
      assert.equal(mismatch(schema, value) === undefined, validate(value), JSON.stringify([schema, value]));
    }
  }
});

test('a schema that cannot be checked is refused', () => {
  const define = (a: unknown) => task('a', { input: { type: 'object', properties: { a } } }, () => 1);
  assert.throws(() => define({ format: 'email' }), /cannot check the keyword `format`/);
  assert.throws(() => define({ type: 'int' }), /no type `int`/);
  assert.throws(() => define('string'), /a schema must be an object/);
  assert.throws(() => task('a', { input: { type: 'string' } }, () => 1), /must have the type `object`/);
});
