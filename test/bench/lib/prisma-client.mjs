// Prisma's tools are too large for test/package.json, so the benchmark that needs a client installs them.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const PACKAGES = [
  'prisma@7.10.1',
  '@prisma/client@7.10.1',
  '@prisma/adapter-pg@7.10.1',
  '@nestjs-cls/transactional-adapter-prisma@1.4.1',
];
const SCHEMA = `generator client {
  provider = "prisma-client-js"
}
datasource db {
  provider = "postgresql"
}
`;

/** Returns a folder from which Prisma's packages and a generated client can be loaded until this process exits. */
export function installPrisma() {
  const cwd = mkdtempSync(join(tmpdir(), 'trunkline-prisma-'));
  process.once('exit', () => rmSync(cwd, { recursive: true, force: true }));
  writeFileSync(join(cwd, 'package.json'), '{}');
  writeFileSync(join(cwd, 'schema.prisma'), SCHEMA);
  const flags = ['--ignore-scripts', '--legacy-peer-deps', '--no-audit', '--prefer-offline'];
  execFileSync('npm', ['install', ...flags, ...PACKAGES], { cwd });
  // Only migrations use the schema engine. The CLI downloads it unless the variable names an existing file.
  const env = { ...process.env, CHECKPOINT_DISABLE: '1', PRISMA_SCHEMA_ENGINE_BINARY: '/bin/false' };
  execFileSync(join(cwd, 'node_modules/.bin/prisma'), ['generate', '--no-hints'], { cwd, env, stdio: 'pipe' });
  return cwd;
}
