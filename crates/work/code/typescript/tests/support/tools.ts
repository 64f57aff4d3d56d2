// The real counterparts of the package: Zod and the compiler.

import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { join } from 'node:path';

const folder =
  process.env.FLEET_PACKAGING_NODE_DIR ?? assert.fail('FLEET_PACKAGING_NODE_DIR is not set; run .ci/install');

/** The `node_modules` that has them. */
export const MODULES = join(folder, 'node_modules');

/** Loads one of them. */
export const requireTool = createRequire(join(folder, 'index.js'));
