import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import type { TargetOptions } from '../core/target.js';
import { commandConfigTarget } from './target.js';

const dir = mkdtempSync(join(tmpdir(), 'trunkline-command-config-'));
const path = join(dir, 'client.properties');
afterAll(() => rmSync(dir, { recursive: true }));

async function read(content: string | Buffer, options: TargetOptions = {}, environment = {}) {
  writeFileSync(path, content);
  const warnings: string[] = [];
  return { ...(await commandConfigTarget(path, options, environment, (text) => warnings.push(text))), warnings };
}

const PLAIN = 'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n';
const JAAS = `${PLAIN}sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required`;
const FILE = `# Zürich\nbootstrap.servers = a:1, SASL_SSL://b:2\n${JAAS} \\\n  username='ops' \\\n  password="pä\\u00df\\\\"=;#"; \n`;

it.each([
  ['UTF-8', Buffer.from(FILE)],
  ['UTF-8 with a BOM and CRLF', Buffer.from(`\ufeff${FILE.replaceAll('\n', '\r\n')}`)],
  ['a file with a comment in Latin-1', Buffer.from(FILE.replace('ä', '\\u00e4'), 'latin1')],
  ['UTF-16', Buffer.from(`\ufeff${FILE}`, 'utf16le')],
])('reads escapes and continuation lines in %s', async (_, content) => {
  expect(await read(content)).toEqual({
    brokers: ['a:1', 'b:2'],
    chosenBy: path,
    credentials: { sasl: { mechanism: 'PLAIN', username: 'ops', password: 'päß"=;#' } },
    warnings: [],
  });
});

it.each([FILE, 'security.protocol\xa0=SASL_SSL'])('rejects a value or a name in Latin-1 (%#)', async (text) => {
  await expect(read(Buffer.from(text, 'latin1'))).rejects.toThrow(/line \d: .* save the file as UTF-8/);
});

it('takes the brokers from --brokers, the file, then the environment', async () => {
  const environment = { TRUNKLINE_BROKERS: 'env:1' };
  expect(await read(FILE, { brokers: 'flag:1' }, environment)).toMatchObject({ brokers: ['flag:1'], warnings: [] });
  expect(await read(FILE, {}, environment)).toMatchObject({ brokers: ['a:1', 'b:2'] });
  expect(await read('', {}, environment)).toMatchObject({
    brokers: ['env:1'],
    warnings: [`${path} contains no settings`],
  });
  await expect(read(FILE, { context: 'production' })).rejects.toThrow('cannot be used together');
  await expect(read(FILE, { brokers: 'redis://a:1' })).rejects.toThrow('--brokers names Redis');
});

it('reads the login of a delegation token', async () => {
  const login =
    'sasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config=ScramLoginModule required username=id password=mac tokenauth=true;';
  expect((await read(PLAIN + login)).credentials?.sasl).toMatchObject({ username: 'id', tokenAuthentication: true });
});

it('names the ignored settings, but not a line that may be a secret', async () => {
  const { warnings, credentials } = await read('sasl.password=hunter2\nacks=all\nhunter2\nhunter.two=1');
  expect(credentials).toEqual({});
  expect(warnings).toEqual([
    expect.stringMatching(/security.protocol=PLAINTEXT: sasl.password, acks, line 3, line 4$/),
  ]);
});

it.each([
  ['security.protocol="SSL"', /line 1: security.protocol must be one of .*quotes are part of the value/],
  ['bootstrap.servers=ops:hunter2@a:1', /must be a list of host:port/],
  ['security.protocol=SASL_SSL', /sasl.mechanism is missing.*GSSAPI/],
  [`${PLAIN}sasl.mechanism=AWS_MSK_IAM`, /line 3: sasl.mechanism AWS_MSK_IAM is not supported/],
  [`${PLAIN}sasl.password=hunter2`, /sasl.jaas.config is missing/],
  [`${JAAS} username="a"\n password="hunter2";`, /line 3: sasl.jaas.config is invalid.*backslash/],
  [`${JAAS} username="a" password="hunter2;`, /the quote at character \d+ is not closed/],
  [`${JAAS} username=“a” password=“hunter2”;`, /typographic quotes/],
  [`${JAAS} password="hunter2";`, /needs the options username and password/],
  [`${JAAS} username="a" password="\\uhunter2";`, /malformed \\uXXXX escape/],
  [`${JAAS} username="a" password="\${env:hunter2}";\nconfig.providers=env`, /uses a config provider/],
  [`${PLAIN}sasl.jaas.config=Krb5LoginModule required;`, /must have one login module/],
  ['security.protocol=SSL\nssl.truststore.location=C:\\kafka\\ca.p12', /cannot be read.*line 2: a backslash starts/],
  ['security.protocol=SSL\nssl.keystore.key=hunter2', /needs ssl.keystore.certificate.chain/],
  ['security.protocol=SSL\nssl.keystore.key=hunter2\nssl.keystore.certificate.chain=x', /must contain one private key/],
  ['security.protocol=SSL\nssl.keystore.type=PKCS11', /PKCS11 is not supported/],
  ['security.protocol=SSL\nssl.enabled.protocols=TLSv1', /must include TLSv1.2 or TLSv1.3/],
])('rejects %j without quoting a secret', async (content, message) => {
  const error = await read(content).catch((reason: unknown) => reason);
  expect(error).toMatchObject({ name: 'UsageError', message: expect.stringMatching(message) });
  expect(String(error)).not.toMatch(/hunter2/i);
});
