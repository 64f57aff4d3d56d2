// Errors about the validity of a certificate name the remedy. OpenSSL's server takes the place of a node.

import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Client } from '../src/client/index.ts';
import { freeAddress } from './client-fleet.ts';
import { folderWith } from './support/robot.ts';

const AUTHORITY = `[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
unique_subject = no
default_md = sha256
copy_extensions = copy
policy = names
[names]
commonName = supplied
`;
const YEARS = { past: [2001, 2002], present: [2001, 2101], future: [2100, 2101] };

/** Writes a certificate that signs itself, and its key. Returns both texts. */
function certify(cwd: string, name: string, period: keyof typeof YEARS): string[] {
  const [start, end] = YEARS[period];
  for (const command of [
    `req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name} -keyout ${name}.key -out request ` +
      '-addext subjectAltName=URI:fleet://site/node/1',
    `ca -config authority -batch -notext -selfsign -keyfile ${name}.key -in request -out ${name}.pem ` +
      `-startdate ${start}0101000000Z -enddate ${end}0101000000Z`,
  ]) {
    execFileSync('openssl', command.split(' '), { cwd, stdio: 'pipe' });
  }
  return ['pem', 'key'].map((extension) => readFileSync(join(cwd, `${name}.${extension}`), 'utf8'));
}

test('the error names the command of fleetd', async (t) => {
  for (const [node, own, command] of [
    ['present', 'past', 'issue-credential'],
    ['past', 'present', 'revive'],
    ['future', 'present', 'start'],
  ] as const) {
    const [cwd, address] = [folderWith({ authority: AUTHORITY, index: '' }), await freeAddress()];
    const [[ca], [certificate, key]] = [certify(cwd, 'node', node), certify(cwd, 'own', own)];
    const credential = join(cwd, 'admin.json');
    writeFileSync(credential, JSON.stringify({ version: 1, ca, certificate, key, endpoints: [] }), { mode: 0o600 });
    const options = `-accept ${address} -cert node.pem -key node.key -CAfile own.pem -Verify 1 -verify_return_error`;
    const server = spawn('openssl', ['s_server', '-www', ...options.split(' ')], { cwd, stdio: 'ignore' });
    t.after(() => void server.kill());
    // The client tries again until the server listens.
    const listing = new Client({ endpoints: address, credential }).queues.list();
    await assert.rejects(listing, new RegExp(`\`fleetd ${command}\``));
  }
});
