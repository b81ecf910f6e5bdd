import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { LOCAL_CERTIFICATE } from '@trunkline/test-support';
import { readCertificates } from '../core/certificates.js';
import { startCommand } from '../in-process.js';

const dir = mkdtempSync(join(tmpdir(), 'trunkline-contexts-'));
afterAll(() => rmSync(dir, { recursive: true, force: true }));
const asPowerShell = (text: string) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le');

it('reads a password and a context file that PowerShell wrote', async () => {
  const env = { XDG_CONFIG_HOME: dir };
  const flags = ['--brokers', 'a:1', '--username', 'ops', '--password-stdin'];
  await startCommand(['context', 'set', 'live', ...flags], { env, stdin: asPowerShell('sécret\n') }).result;
  const file = join(dir, 'trunkline/config.json');
  const text = readFileSync(file, 'utf8');
  expect(text).toContain('"password": "sécret"');
  writeFileSync(file, asPowerShell(text));
  expect((await startCommand(['context', 'list'], { env }).result).stdout).toMatch(/\* +live +a:1/);
});

it('reads a CA file in UTF-16, and rejects one that is not PEM', async () => {
  const file = join(dir, 'ca.pem');
  const { raw, fingerprint256 } = new X509Certificate(LOCAL_CERTIFICATE);
  writeFileSync(file, asPowerShell(LOCAL_CERTIFICATE.replace(/^/gm, '  ')));
  expect(new X509Certificate(await readCertificates(file)).fingerprint256).toBe(fingerprint256);
  writeFileSync(file, raw);
  await expect(readCertificates(file)).rejects.toThrow('contains no PEM certificate');
});

it('names the alternatives if the context file cannot be written', async () => {
  const env = { XDG_CONFIG_HOME: join(dir, 'not-a-directory') };
  writeFileSync(env.XDG_CONFIG_HOME, '');
  const { stderr } = await startCommand(['context', 'set', 'live', '--brokers', 'a:1'], { env }).result;
  expect(stderr).toMatch(/cannot write .*config\.json: .*XDG_CONFIG_HOME.*--command-config/);
});
