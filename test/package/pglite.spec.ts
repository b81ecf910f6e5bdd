// It is in this project because it needs the npm registry.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from '@jest/globals';

it('the outbox example runs on PGlite when DATABASE_URL is not set', async () => {
  const options = { env: { ...process.env, DATABASE_URL: '' }, timeout: 300_000 };
  const { stdout } = await promisify(execFile)(process.execPath, ['scripts/example.mjs', 'outbox'], options);
  expect(stdout).toMatch(/A-1 was delivered again[^]*7 of 10 anvils are left/);
});
