import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, describe, expect, it } from '@jest/globals';
import type { AsyncApiDocument } from '@trunkline/bus';

const repoPath = (path: string): string => fileURLToPath(new URL(`../../${path}`, import.meta.url));
const CONTRACTS = repoPath('apps/email/dist/contracts.js');

describe('trunkline asyncapi with the email sample', () => {
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-asyncapi-'));
  const file = join(dir, 'messages.json');
  afterAll(() => rmSync(dir, { recursive: true, force: true }));

  function run(...args: string[]): { code: number | null; stdout: string; stderr: string } {
    const { NODE_OPTIONS: _jestOptions, ...env } = process.env;
    const { status, stdout, stderr } = spawnSync(
      process.execPath,
      [repoPath('apps/cli/bin/trunkline.js'), 'asyncapi', ...args],
      { env, encoding: 'utf8' },
    );
    return { code: status, stdout, stderr };
  }

  it('writes the document of its contracts', () => {
    expect(run(CONTRACTS, '--title', 'Email', '--out', file)).toMatchObject({ code: 0, stdout: '' });
    const { info, channels } = JSON.parse(readFileSync(file, 'utf8')) as AsyncApiDocument;
    expect(info).toEqual({ title: 'Email', version: '1.0.0' });
    expect(channels['orders.placed']?.messages['message']?.payload).toMatchObject({
      type: 'object',
      properties: { items: { type: 'array', items: { properties: { quantity: { type: 'integer', minimum: 1 } } } } },
    });
    expect(channels['email.send']?.messages['message']?.payload['title']).toBe('trunkline.email.v1.SendEmail');
  });

  it('exits with 1 and lists the breaking changes, or with 0 if there are none', () => {
    expect(run(CONTRACTS, '--diff', file)).toMatchObject({ code: 0, stdout: 'No breaking changes.\n' });
    const older = join(dir, 'older.json');
    writeFileSync(older, readFileSync(file, 'utf8').replaceAll('orders.placed', 'orders.made'));
    const { code, stdout } = run(CONTRACTS, '--diff', older);
    expect([code, stdout]).toEqual([
      1,
      'publish.orders.made: the operation was removed\norders.made: the channel was removed\n',
    ]);
  });

  it('loads a CommonJS module whose exports Node cannot detect', () => {
    const module = join(dir, 'contracts.cjs');
    writeFileSync(module, `Object.assign(module.exports, require(${JSON.stringify(CONTRACTS)}));`);
    expect(run(module, '--diff', file)).toMatchObject({ code: 0, stdout: 'No breaking changes.\n' });
  });

  it('rejects a missing module and one without contracts', () => {
    expect(run(join(dir, 'none.js'))).toMatchObject({ code: 2, stdout: '' });
    expect(run(repoPath('apps/email/dist/config.js')).stderr).toContain('exports no contract');
  });
});
