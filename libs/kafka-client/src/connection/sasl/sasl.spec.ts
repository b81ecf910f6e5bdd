import { describe, expect, it } from '@jest/globals';
import { fromBase64, type Random, type Uuid, fromUtf8, silentLogger, utf8 } from '@trunkline/kernel';
import { crc32c, nodeClock, nodeScramHashes } from '@trunkline/platform';
import { ScriptedCluster } from '@trunkline/test-support';
import type { ClientPorts } from '../../ports.js';
import type { SaslExchange } from './exchange.js';
import { saslExchange } from './mechanisms.js';
import type { SaslOptions } from './sasl-options.js';

/** The nonce of the RFC 7677 example, in the two halves that the exchange draws. */
const NONCE = ['rOprNGfwEb', 'eRWgbNEkqO'];

function ports(over: Partial<ClientPorts> = {}): ClientPorts {
  let at = 0;
  const random: Random = { below: () => 0, uuid: () => NONCE[at++ % 2] as Uuid };
  const { network } = new ScriptedCluster();
  return { network, clock: nodeClock, random, crc32c, hashes: nodeScramHashes, logger: silentLogger, ...over };
}

const PENCIL = { mechanism: 'SCRAM-SHA-256', username: 'user', password: 'pencil' } as const;
const SERVER_FIRST = 'r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096';
const SERVER_FINAL = 'v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=';

function begin(options: SaslOptions): Promise<SaslExchange> {
  return saslExchange(options, ports(), 'broker 1');
}

describe('SCRAM', () => {
  it('reproduces the example of RFC 7677', async () => {
    const exchange = await begin(PENCIL);
    expect(fromUtf8(exchange.first)).toBe('n,,n=user,r=rOprNGfwEbeRWgbNEkqO');
    expect(fromUtf8((await exchange.next(utf8(SERVER_FIRST)))!)).toBe(
      'c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=',
    );
    expect(await exchange.next(utf8(SERVER_FINAL))).toBeUndefined();
  });

  it('escapes commas and equals signs in usernames', async () => {
    const exchange = await begin({ ...PENCIL, username: 'a,b=c' });
    expect(fromUtf8(exchange.first)).toMatch(/^n,,n=a=2Cb=3Dc,r=/);
  });

  it('marks delegation token authentication', async () => {
    const exchange = await begin({ ...PENCIL, tokenAuthentication: true });
    expect(fromUtf8(exchange.first)).toMatch(/,tokenauth=true$/);
  });

  for (const [what, message, expected] of [
    ['a nonce that does not start with ours', SERVER_FIRST.replace('r=rOpr', 'r=xOpr'), /nonce/],
    ['our nonce alone', 'r=rOprNGfwEbeRWgbNEkqO,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096', /nonce/],
    ['too few iterations', SERVER_FIRST.replace('i=4096', 'i=4095'), /4095 iterations/],
    ['too many iterations', SERVER_FIRST.replace('i=4096', 'i=1000001'), /1000001 iterations/],
    ['a ten-digit iteration count', SERVER_FIRST.replace('i=4096', 'i=9999999999'), /9999999999 iterations/],
    ['a mandatory extension', `m=ext,${SERVER_FIRST}`, /not valid SCRAM/],
    ['a salt that is not base64', SERVER_FIRST.replace('s=W22Z', 's=W2Z'), /salt/],
    ['nothing', '', /not valid SCRAM/],
    ['an oversized message', 'r='.padEnd(5_000, 'x'), /5000 bytes/],
  ] as const)
    it(`rejects a broker that sends ${what}`, async () => {
      const exchange = await begin(PENCIL);
      await expect(exchange.next(utf8(message))).rejects.toMatchObject({ code: 'SASL_AUTHENTICATION_FAILED' });
      await expect((await begin(PENCIL)).next(utf8(message))).rejects.toThrow(expected);
    });

  for (const [what, message, expected] of [
    ['a wrong signature', SERVER_FINAL.replace('v=6', 'v=7'), /does not know the password/],
    ['a signature of the wrong length', 'v=6rri', /does not know the password/],
    ['an error', 'e=invalid-proof', /invalid-proof/],
    ['nothing', '', /not valid SCRAM/],
  ] as const)
    it(`rejects a broker whose final message is ${what}`, async () => {
      const exchange = await begin(PENCIL);
      await exchange.next(utf8(SERVER_FIRST));
      await expect(exchange.next(utf8(message))).rejects.toThrow(expected);
    });

  it('requires the hashes port', async () => {
    const { hashes: _, ...without } = ports();
    await expect(saslExchange(PENCIL, without, 'broker 1')).rejects.toMatchObject({ code: 'MISUSE' });
  });

  it('requires a username and a password', async () => {
    await expect(begin({ ...PENCIL, password: '' })).rejects.toMatchObject({ code: 'MISUSE' });
  });
});

describe('PLAIN', () => {
  it('sends the username and password', async () => {
    const exchange = await begin({ mechanism: 'PLAIN', username: 'alice', password: 'secret' });
    expect(fromUtf8(exchange.first)).toBe('\0alice\0secret');
    expect(await exchange.next(new Uint8Array(0))).toBeUndefined();
  });

  it('rejects NUL in a username, where it would act as a separator', async () => {
    const options = { mechanism: 'PLAIN', username: 'a\0b', password: 'secret' } as const;
    await expect(begin(options)).rejects.toMatchObject({ code: 'MISUSE' });
  });
});

describe('OAUTHBEARER', () => {
  const token = { token: 'ey.J-_~+/9==', extensions: { traceId: '7' }, authorizationId: 'bob' };
  const options = (over: object = {}): SaslOptions => ({
    mechanism: 'OAUTHBEARER',
    token: () => ({ ...token, ...over }),
  });

  it('sends the token, the identity and extensions', async () => {
    const exchange = await begin(options());
    expect(fromUtf8(exchange.first)).toBe('n,a=bob,\x01auth=Bearer ey.J-_~+/9==\x01traceId=7\x01\x01');
    expect(await exchange.next(new Uint8Array(0))).toBeUndefined();
  });

  it("fails with the broker's reason after a rejection", async () => {
    const exchange = await begin(options());
    expect(await exchange.next(utf8('{"status":"invalid_token"}'))).toEqual(Uint8Array.of(1));
    await expect(exchange.next(new Uint8Array(0))).rejects.toThrow(/SASL_AUTHENTICATION_FAILED.*invalid_token/);
  });

  it('rejects tokens and extensions that would inject fields', async () => {
    await expect(begin(options({ token: 'a\x01auth=Bearer b' }))).rejects.toMatchObject({ code: 'MISUSE' });
    await expect(begin(options({ extensions: { auth: 'x' } }))).rejects.toMatchObject({ code: 'MISUSE' });
    await expect(begin(options({ extensions: { 'a=b': 'x' } }))).rejects.toMatchObject({ code: 'MISUSE' });
    await expect(begin(options({ extensions: { a: 'x\x01' } }))).rejects.toMatchObject({ code: 'MISUSE' });
  });
});

describe('base64', () => {
  it('round-trips bytes', () => {
    for (let length = 0; length < 70; length++) {
      const bytes = Uint8Array.from({ length }, (_, at) => (at * 37 + length) & 0xff);
      expect(fromBase64(Buffer.from(bytes).toString('base64'))).toEqual(bytes);
    }
  });

  it('rejects invalid input', () => {
    for (const text of ['a', 'ab', 'abc', 'a===', '====', 'ab-_', 'ab=c']) expect(fromBase64(text)).toBeUndefined();
  });
});
