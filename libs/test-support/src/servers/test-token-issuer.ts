import { generateKeyPairSync, randomUUID, sign } from 'node:crypto';

/** Signs OAuth tokens with a key of its own. */
export class TestTokenIssuer {
  readonly #keys = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  readonly #keyId = randomUUID();

  /** The settings of a broker that accepts these tokens, given the URL at which it finds {@link keySet}. */
  static settings(keySetUrl: string): Record<string, string> {
    return {
      'sasl.oauthbearer.jwks.endpoint.url': keySetUrl,
      'sasl.oauthbearer.expected.issuer': 'test-issuer',
      'sasl.oauthbearer.expected.audience': 'kafka',
    };
  }

  /** The public key as a JWKS document. */
  get keySet(): string {
    const key = this.#keys.publicKey.export({ format: 'jwk' });
    return JSON.stringify({ keys: [{ ...key, kid: this.#keyId, alg: 'ES256', use: 'sig' }] });
  }

  /** A token that is valid for an hour. `claims` and `header` override its fields; undefined removes one. */
  token(user: string, claims: object = {}, header: object = {}): string {
    const iat = Math.floor(Date.now() / 1000);
    const signed = [
      { alg: 'ES256', kid: this.#keyId, ...header },
      { iss: 'test-issuer', aud: 'kafka', sub: user, iat, exp: iat + 3600, ...claims },
    ]
      .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
      .join('.');
    const signature = sign('sha256', Buffer.from(signed), { key: this.#keys.privateKey, dsaEncoding: 'ieee-p1363' });
    return `${signed}.${signature.toString('base64url')}`;
  }
}
