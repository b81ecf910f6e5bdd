import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { NodeNetwork, TlsNetwork, type TlsOptions } from '@trunkline/platform';
import { LinkClient, TestAuthority, TestTokenIssuer, describeUnless, until } from '@trunkline/test-support';
import { Prometheus } from '../../../apps/broker/src/http/prometheus.js';
import { bearer, brokersOfSpec, logIn, scratchFiles, userOf } from '../authentication-fixture.js';

const file = scratchFiles();
const { start, running } = brokersOfSpec();
const authority = new TestAuthority();
const own = authority.issue('CN=broker');
const listeners = 'SSL://127.0.0.1:0';
const dir = dirname(file('ca.pem', authority.certificate));

async function userWith(port: number, options: TlsOptions): Promise<string> {
  return userOf(new LinkClient(await new TlsNetwork(options).connect({ host: '127.0.0.1', port }, 5_000)));
}

const run = (command: string, ...more: string[]): void => {
  const [program = '', ...args] = command.split(/\s+/);
  execFileSync(program, [...args, ...more], { cwd: dir, stdio: 'pipe' });
};

function whyMissing(command: string): string | undefined {
  try {
    run(command);
    return undefined;
  } catch {
    return `"${command}" fails`;
  }
}

describeUnless(whyMissing('openssl version') ?? whyMissing('keytool -help'), 'stores of OpenSSL and keytool', () => {
  const selfSigned = (name: string, subject: string) => {
    const options = '-sha256 -sigopt rsa_padding_mode:pss -addext subjectAltName=IP:127.0.0.1 -multivalue-rdn -utf8';
    run(`openssl req -x509 -key ${file('own.key', own.key)} ${options} -out ${name}.pem -subj`, subject);
    return readFileSync(join(dir, `${name}.pem`), 'utf8');
  };
  const serves = async (store: string, password: string, ca: string): Promise<string> => {
    const keystore = { 'ssl.keystore.location': join(dir, store), 'ssl.keystore.password': password };
    return userWith((await start({ listeners, ...keystore })).port, { ca });
  };

  it.each([
    ['-keypbe AES-256-CBC', 'pässword'],
    ['-keypbe PBE-SHA1-3DES -certpbe PBE-SHA1-3DES -macalg sha1', 'pässword'],
    ['-keypbe NONE -certpbe NONE -nomac', ''],
  ])('keep the bytes of an RSA-PSS certificate with %s', async (options, password) => {
    const ca = selfSigned('pss', '/CN=node');
    run(`openssl pkcs12 -export -in pss.pem -inkey own.key -out pss.p12 ${options} -passout pass:${password}`);
    expect(await serves('pss.p12', password, ca)).toBe('ANONYMOUS');
  });

  it('may contain a secret key', async () => {
    const ca = selfSigned('mixed', '/CN=node');
    run('openssl pkcs12 -export -in mixed.pem -inkey own.key -out mixed.p12 -passout pass:changeit');
    run('keytool -genseckey -keystore mixed.p12 -storepass changeit -alias secret -keyalg AES -keysize 128');
    expect(await serves('mixed.p12', 'changeit', ca)).toBe('ANONYMOUS');
  });

  it("trust a key's own certificate and trusted entries, but not the key's chain", async () => {
    const other = new TestAuthority('CN=other');
    file('other.pem', other.certificate);
    const entry = `-in ${file('entry.pem', own.key + own.cert)} -certfile ca.pem`;
    run(`openssl pkcs12 -export ${entry} -out trust.p12 -passout pass:changeit`);
    run('keytool -importcert -noprompt -keystore trust.p12 -storepass changeit -alias other -file other.pem');
    const { port } = await start({
      listeners,
      'ssl.keystore.location': join(dir, 'entry.pem'),
      'ssl.truststore.location': join(dir, 'trust.p12'),
      'ssl.truststore.password': 'changeit',
      'ssl.client.auth': 'required',
    });
    const userFor = (identity: TlsOptions) =>
      userWith(port, { ca: authority.certificate, ...identity }).catch(() => 'rejected');
    expect({
      own: await userFor(own),
      ofTrustedEntry: await userFor(other.issue('CN=mail')),
      ofChain: await userFor(authority.issue('CN=stranger')),
    }).toEqual({ own: 'CN=broker', ofTrustedEntry: 'CN=mail', ofChain: 'rejected' });
  });

  it('give a client the subject that Java spells', async () => {
    const cert = selfSigned('client', '/DC=example/serialNumber=42/O=Müller #1/OU=a=b+UID=u/CN=mail');
    const { port } = await start({
      listeners,
      'ssl.keystore.location': file('own.pem', own.key + own.cert),
      'ssl.truststore.location': join(dir, 'client.pem'),
      'ssl.client.auth': 'required',
    });
    expect(await userWith(port, { ca: authority.certificate, key: own.key, cert })).toBe(
      String.raw`CN=mail,OU=a\=b+UID=u,O=Müller \#1,2.5.4.5=#13023432,DC=example`,
    );
  });
});

describe('an expired certificate', () => {
  const expired = authority.issue('CN=broker', -1_000);

  it.each(['keystore', 'truststore'])('does not replace the %s', async (store) => {
    const { port, problems } = await start({
      listeners,
      'ssl.keystore.location': file('keystore.pem', own.key + own.cert),
      'ssl.truststore.location': file('truststore.pem', authority.certificate),
      'ssl.client.auth': 'required',
      'trunkline.ssl.reload.interval.ms': '10',
    });
    file(`${store}.pem`, expired.key + expired.cert);
    await until('the problem shows', () => /keeps a previous TLS store: .* expired at/.test(problems().join()));
    expect(await userWith(port, { ca: authority.certificate, ...own })).toBe('CN=broker');
  });

  it('does not hold back a change of the truststore', async () => {
    const next = new TestAuthority('CN=next');
    const { port, problems } = await start({
      listeners,
      'ssl.keystore.location': file('held-keystore.pem', own.key + own.cert),
      'ssl.truststore.location': file('held-truststore.pem', authority.certificate),
      'ssl.client.auth': 'required',
      'trunkline.ssl.reload.interval.ms': '10',
    });
    file('held-keystore.pem', expired.key + expired.cert);
    await until('the problem shows', () => problems().join().includes('expired at'));
    file('held-truststore.pem', next.certificate);
    await until('a new client is trusted', () => userWith(port, { ca: authority.certificate, ...next.issue('CN=a') }));
    await expect(userWith(port, { ca: authority.certificate, ...own })).rejects.toThrow();
    expect(problems().join()).toContain('expired at');
  });

  it('shows in the log, in health and in the metrics', async () => {
    const location = file('expired.pem', expired.key + expired.cert);
    const { test, log, problems } = await start({ listeners, 'ssl.keystore.location': location });
    const seconds = Date.parse(new X509Certificate(expired.cert).validTo) / 1000;
    const metrics = await new Prometheus(test.broker).text();
    expect(problems()).toEqual(['the certificate of listener SSL has expired']);
    expect(log()).toContain('the certificate of listener SSL has expired');
    expect(metrics).toContain(`certificate_expiry_timestamp_seconds{listener="SSL",store="keystore"} ${seconds}\n`);
    expect(metrics).toContain('trunkline_certificate_expiring{listener="SSL",store="keystore"} 1\n');
  });
});

describe('an identity provider with a private authority', () => {
  const issuer = new TestTokenIssuer();
  const trust = `ssl.truststore.type="PEM" ssl.truststore.location="${join(dir, 'ca.pem')}"`;
  const identity = `ssl.keystore.location="${file('provider-client.pem', own.key + own.cert)}"`;
  const startWith = async (options: string) => {
    const provider = createServer({ ...own, ca: authority.certificate, requestCert: true }, (_request, response) =>
      response.end(issuer.keySet),
    );
    await once(provider.listen(0, '127.0.0.1'), 'listening');
    running.push({ stop: async () => void provider.close() });
    return start({
      listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
      'sasl.enabled.mechanisms': 'OAUTHBEARER',
      'sasl.jaas.config': `org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required ${options};`,
      ...TestTokenIssuer.settings(`https://127.0.0.1:${(provider.address() as AddressInfo).port}/keys`),
    });
  };

  it('is reached with the stores of the JAAS line', async () => {
    const { port, problems } = await startWith(`${trust} ${identity}`);
    expect(problems()).toEqual([]);
    const client = new LinkClient(await new NodeNetwork().connect({ host: '127.0.0.1', port }, 5_000));
    await logIn(client, 'OAUTHBEARER', bearer(issuer.token('mail')));
    expect(await userOf(client)).toBe('mail');
  });

  it('is not trusted without the truststore', async () => {
    expect((await startWith(identity)).problems().join()).toMatch(/jwks.endpoint.url cannot be read: .*certificate/);
  });
});
