import { createPrivateKey } from 'node:crypto';
import { once } from 'node:events';
import net from 'node:net';
import tls from 'node:tls';
import { describe, expect, it } from '@jest/globals';
import { TlsNetwork, type TlsOptions } from '@trunkline/platform';
import { LinkClient, TestAuthority, pkcs12Store, until } from '@trunkline/test-support';
import { PLAIN_MODULE, brokersOfSpec, logIn, scratchFiles, userOf } from '../authentication-fixture.js';

const file = scratchFiles();
const { skip, start } = brokersOfSpec();

describe('a TLS listener', () => {
  const [authority, stranger] = [new TestAuthority(), new TestAuthority('CN=Stranger')];
  const own = authority.issue('CN=broker');
  const alice = authority.issue('CN=Alice,OU=mail,O=Example');
  const PEM = {
    listeners: 'SSL://127.0.0.1:0',
    'ssl.keystore.location': file('own.pem', own.key + own.cert),
    'ssl.truststore.location': file('ca.pem', authority.certificate),
  };
  const connect = async (port: number, options: TlsOptions = {}): Promise<LinkClient> =>
    new LinkClient(
      await new TlsNetwork({ ca: authority.certificate, ...options }).connect({ host: '127.0.0.1', port }, 5_000),
    );
  const userWith = (port: number, options?: TlsOptions): Promise<string> =>
    connect(port, options)
      .then(userOf)
      .catch(() => 'rejected');

  it.each([
    ['required', ['CN=Alice,OU=mail,O=Example', 'rejected', 'rejected', 'rejected']],
    ['requested', ['CN=Alice,OU=mail,O=Example', 'ANONYMOUS', 'rejected', 'rejected']],
    ['none', ['ANONYMOUS', 'ANONYMOUS', 'ANONYMOUS', 'ANONYMOUS']],
  ])('with ssl.client.auth=%s judges a valid, missing, foreign and expired certificate', async (mode, users) => {
    const { port } = await start({ ...PEM, 'ssl.client.auth': mode });
    const clients = [alice, {}, stranger.issue('CN=Alice'), authority.issue('CN=Alice', -1_000)];
    expect(await Promise.all(clients.map((client) => userWith(port, client)))).toEqual(users);
  });

  it('maps subjects by the first rule that matches all of one, and rejects the others', async () => {
    const rules = String.raw`RULE:CN=A/wrong/, RULE:^CN=(.*?),OU=(mail|a\/b),.*$/$1@$2/L,RULE:CN=(b.*)/$1/U`;
    const { port, log } = await start({ ...PEM, 'ssl.client.auth': 'required', 'ssl.principal.mapping.rules': rules });
    const clients = [alice, own, authority.issue('CN=other')];
    expect(await Promise.all(clients.map((client) => userWith(port, client)))).toEqual([
      'alice@mail',
      'BROKER',
      'rejected',
    ]);
    expect(log()).toContain('ssl.principal.mapping.rules gives no name for "CN=other"');
  });

  it('reads PKCS#12 stores, and does not trust the authority in its keystore for clients', async () => {
    const { port } = await start({
      listeners: PEM.listeners,
      'ssl.client.auth': 'required',
      'ssl.keystore.location': file('own.p12', pkcs12Store(own.key, [authority.certificate, own.cert], 'one')),
      'ssl.keystore.password': 'one',
      'listener.name.ssl.ssl.truststore.location': file('ca.p12', pkcs12Store(null, [stranger.certificate], 'two')),
      'listener.name.ssl.ssl.truststore.password': 'two',
    });
    expect([await userWith(port, stranger.issue('CN=guest')), await userWith(port, alice)]).toEqual([
      'CN=guest',
      'rejected',
    ]);
  });

  it('reads an encrypted key from a setting whose lines were joined', async () => {
    const key = createPrivateKey(own.key).export({
      type: 'pkcs8',
      format: 'pem',
      cipher: 'aes-256-cbc',
      passphrase: 'p',
    });
    const { port } = await start({
      listeners: PEM.listeners,
      'ssl.keystore.key': key.toString().replaceAll('\n', ' '),
      'ssl.key.password': 'p',
      'ssl.keystore.certificate.chain': own.cert.replaceAll('\n', ''),
    });
    expect(await userWith(port)).toBe('ANONYMOUS');
  });

  it('negotiates only the enabled protocols and suites, and nothing before TLS 1.2', async () => {
    const suites = { 'ssl.cipher.suites': 'TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,TLS_RSA_WITH_AES_128_CBC_SHA' };
    const { port } = await start({ ...PEM, ...suites, 'ssl.enabled.protocols': 'TLSv1.1,TLSv1.2,TLSv1.3' });
    const negotiate = async (options: tls.ConnectionOptions) => {
      const socket = tls.connect({ port, host: '127.0.0.1', ca: authority.certificate, ...options });
      return once(socket, 'secureConnect')
        .then(() => `${socket.getProtocol()} ${socket.getCipher().name}`)
        .finally(() => socket.destroy());
    };
    expect(await negotiate({})).toBe('TLSv1.2 ECDHE-RSA-CHACHA20-POLY1305');
    const old = { minVersion: 'TLSv1.1', maxVersion: 'TLSv1.1', ciphers: 'DEFAULT:@SECLEVEL=0' } as const;
    await expect(negotiate(old)).rejects.toThrow('protocol version');
  });

  it('counts a connection from before its handshake, and closes it at the deadline', async () => {
    const { test, port, log } = await start({ ...PEM, 'max.connections.per.ip': '1' });
    const silent = net.connect(port, '127.0.0.1').resume();
    await until('it is counted', () => test.broker.metrics.connectionsOpen === 1);
    expect(await userWith(port)).toBe('rejected');
    skip(10_001);
    await once(silent, 'close');
    expect(log()).toContain('did not authenticate within 10000 ms');
    await until('a client is accepted', async () => (await userWith(port)) === 'ANONYMOUS');
  });

  it('reloads changed stores, keeps open connections, and keeps the old stores while the new are broken', async () => {
    const location = file('changing.pem', own.key + own.cert);
    const { port, problems } = await start({
      ...PEM,
      'ssl.keystore.location': location,
      'trunkline.ssl.reload.interval.ms': '10',
    });
    const open = await connect(port);
    file('changing.pem', own.cert);
    await until('the problem shows', () => problems().join().includes('keeps a previous TLS store'));
    expect(await userWith(port)).toBe('ANONYMOUS');
    file('changing.pem', Object.values(stranger.issue('CN=broker')).join(''));
    await until('the problem is gone', () => problems().length === 0);
    expect([await userWith(port), await userWith(port, { ca: stranger.certificate })]).toEqual([
      'rejected',
      'ANONYMOUS',
    ]);
    expect(await userOf(open)).toBe('ANONYMOUS');
  });

  it('with SASL requires certificates only by its own setting, and takes the user from the login', async () => {
    const sasl = { 'sasl.enabled.mechanisms': 'PLAIN', 'sasl.jaas.config': `${PLAIN_MODULE} user_bob=p;` };
    const { test } = await start({
      ...PEM,
      ...sasl,
      listeners: 'A://127.0.0.1:0,B://127.0.0.1:0',
      'listener.security.protocol.map': 'A:SASL_SSL,B:SASL_SSL',
      'ssl.client.auth': 'required',
      'listener.name.b.ssl.client.auth': 'required',
    });
    const user = async (listener: number, options?: TlsOptions): Promise<string> => {
      const client = await connect(test.broker.addresses[listener]!.advertised.port, options);
      return logIn(client, 'PLAIN', '\0bob\0p').then(
        () => userOf(client),
        () => 'rejected',
      );
    };
    expect([await user(0), await user(1), await user(1, alice)]).toEqual(['bob', 'rejected', 'bob']);
  });

  const KEYSTORE = 'ssl.keystore.location';
  it.each([
    [{ [KEYSTORE]: file('own.jks', Buffer.from('feedfeed00000002', 'hex')) }, /is a JKS file.*keytool -importkeystore/],
    [{ [KEYSTORE]: file('locked.p12', pkcs12Store(own.key, [own.cert], 'p')) }, /ssl.keystore.password is wrong/],
    [{ [KEYSTORE]: file('mixed.pem', own.key + authority.certificate) }, /no certificate that matches the private key/],
    [{ [KEYSTORE]: `${PEM[KEYSTORE]}.missing` }, /own.pem.missing cannot be read/],
    [{ [KEYSTORE]: '' }, /set ssl.keystore.location, or/],
    [{ 'ssl.client.auth': 'required', 'ssl.truststore.location': '' }, /requires ssl.truststore.location/],
    [{ 'ssl.enabled.protocols': 'TLSv1.1' }, /must include TLSv1.2 or TLSv1.3/],
    [{ 'ssl.cipher.suites': 'TLS_NONE' }, /TLS_NONE is not a supported cipher suite/],
    [{ 'ssl.principal.mapping.rules': 'RULE:a/b' }, /ssl.principal.mapping.rules is invalid/],
  ])('fails the start for unusable settings (%#)', async (settings, message) => {
    await expect(start({ ...PEM, ...settings })).rejects.toThrow(message);
  });
});
