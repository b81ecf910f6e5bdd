import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { until } from '@trunkline/test-support';
import { type RunningCommand, TestCli, startCommand } from '../in-process.js';

const TOKEN = 'a-fixed-token-for-tests';
const directory = mkdtempSync(join(tmpdir(), 'trunkline-console-'));
let dev: RunningCommand;
let brokers = '';
const cli = new TestCli(() => brokers);

beforeAll(async () => {
  dev = startCommand(['dev', '--port', '0', '--console-port', '0']);
  brokers = await until('dev is ready', () => /^ready (\S+)/.exec(dev.stdout())?.[1]);
});
afterAll(async () => {
  await dev.interrupt();
  rmSync(directory, { recursive: true });
});

const devLink = () => new URL(/^console (\S+)$/m.exec(dev.stdout())![1]!);

async function statusAt({ origin, searchParams }: URL) {
  const headers = { authorization: `Bearer ${searchParams.get('token')}` };
  return await (await fetch(`${origin}/api/status`, { headers })).json();
}

it('is part of trunkline dev', async () => {
  expect(await statusAt(devLink())).toMatchObject({ target: brokers, isReadOnly: false, outage: null });
});

it.each(['file', 'environment'])('prints one line with a link, and takes its token from the %s', async (source) => {
  writeFileSync(join(directory, 'token'), `\uFEFF${TOKEN}\r\n`, 'utf16le'); // As Windows PowerShell writes it.
  const flags = source === 'file' ? ['--token-file', join(directory, 'token')] : [];
  const env = { TRUNKLINE_CONSOLE_TOKEN: source === 'file' ? 'the-file-takes-precedence' : TOKEN };
  const command = cli.start(['console', '--port', '0', '--read-only', ...flags], { env });
  const link = new URL(await until('it is ready', () => /^ready (\S+)/.exec(command.stdout())?.[1]));
  expect(await statusAt(link)).toMatchObject({ target: brokers, isReadOnly: true, outage: null });
  const stdout = `ready http://127.0.0.1:${link.port}/?token=${TOKEN}\n`;
  expect(await command.interrupt()).toMatchObject({ code: 0, stdout, stderr: '' });
});

it('serves only the metrics on --metrics-port, without a token, until it is interrupted', async () => {
  const command = cli.start(['console', '--port', '0', '--metrics-port', '0', '--output', 'json']);
  const { metricsUrl } = await until('it is ready', () => JSON.parse(command.stdout()));
  const response = await fetch(metricsUrl);
  expect(response.headers.get('content-type')).toContain('text/plain');
  expect(await response.text()).toMatch(/^trunkline_console_up [01]$/m);
  expect((await fetch(new URL('/api/overview', metricsUrl))).status).toBe(404);
  expect(await command.interrupt()).toMatchObject({ code: 0, stderr: expect.stringContaining(metricsUrl) });
  await expect(fetch(metricsUrl)).rejects.toThrow('fetch failed');
});

it.each([
  ['', 'is empty'],
  ['short\n', 'has 5 characters'],
  [`# the console's token\n${TOKEN}\n`, 'has several lines'],
  [`token: ${TOKEN}`, 'has a space or a non-ASCII character at position 7'],
  [`TRUNKLINE_CONSOLE_TOKEN=${TOKEN}`, 'is a variable assignment'],
  [`"${TOKEN}" \r\n`, 'is in quotes'],
])('names the file and the cause if a token file holds %j', async (content, cause) => {
  const file = join(directory, 'invalid');
  writeFileSync(file, content);
  const { code, stderr } = await cli.run(['console', '--port', devLink().port, '--token-file', file]);
  expect(stderr).toContain(`${file}: the token ${cause}`);
  expect(stderr).not.toContain(TOKEN);
  expect(code).toBe(1);
});

it('explains invalid options', async () => {
  const failure = async (flags: string[], env = {}) =>
    (await cli.run(['console', '-p', '0', ...flags], { env })).stderr;
  expect(await failure(['--port', devLink().port])).toContain('is in use; choose another with --port');
  expect(await failure(['--metrics-port', devLink().port])).toContain('choose another with --metrics-port');
  expect(await failure([], { TRUNKLINE_CONSOLE_TOKEN: 'short' })).toContain(
    'TRUNKLINE_CONSOLE_TOKEN: the token has 5 characters',
  );
  expect(await failure(['--host', ''])).toContain('Expected an IP address or a host name');
  expect(await failure(['--allowed-host', 'https://bus.example'])).toContain('without a scheme or port');
});
