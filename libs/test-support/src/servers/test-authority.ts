import { generateKeyPairSync } from 'node:crypto';
import forge from 'node-forge';

const { asn1, md, pkcs12, pki } = forge;
const DAY_MS = 86_400_000;

/** A private key and its certificate, in PEM. */
export interface TestIdentity {
  readonly key: string;
  readonly cert: string;
}

function newKey(): string {
  return generateKeyPairSync('rsa', { modulusLength: 2048 })
    .privateKey.export({ type: 'pkcs8', format: 'pem' })
    .toString();
}

/** All issued certificates share one key, because generating one is slow. */
let issuedKey: string | undefined;
let serial = 0;

/** A certificate authority for one test run. */
export class TestAuthority {
  /** The authority's own certificate, in PEM. */
  readonly certificate: string;
  readonly #key = newKey();

  constructor(private readonly subject: string = 'CN=Test authority') {
    this.certificate = this.#sign(subject, this.#key, [{ name: 'basicConstraints', cA: true }], DAY_MS);
  }

  /** Issues a certificate for 127.0.0.1 and localhost. `subject` is in RFC 2253 form, without escapes. */
  issue(subject: string, validForMs: number = DAY_MS): TestIdentity {
    const key = (issuedKey ??= newKey());
    const altNames = [
      { type: 7, ip: '127.0.0.1' },
      { type: 2, value: 'localhost' },
    ];
    return { key, cert: this.#sign(subject, key, [{ name: 'subjectAltName', altNames }], validForMs) };
  }

  #sign(subject: string, key: string, extensions: object[], validForMs: number): string {
    const certificate = pki.createCertificate();
    const { n, e } = pki.privateKeyFromPem(key);
    certificate.publicKey = pki.setRsaPublicKey(n, e);
    certificate.serialNumber = (0x1000 + serial++).toString(16);
    certificate.validity.notBefore = new Date(Date.now() - 2 * DAY_MS);
    certificate.validity.notAfter = new Date(Date.now() + validForMs);
    certificate.setSubject(attributesOf(subject));
    certificate.setIssuer(attributesOf(this.subject));
    certificate.setExtensions(extensions);
    certificate.sign(pki.privateKeyFromPem(this.#key), md.sha256.create());
    return pki.certificateToPem(certificate).replaceAll('\r', '');
  }
}

/** Builds a PKCS#12 keystore, or a truststore if `key` is null. */
export function pkcs12Store(key: string | null, certificates: readonly string[], password: string): Buffer {
  const chain = certificates.map((pem) => pki.certificateFromPem(pem));
  const store = pkcs12.toPkcs12Asn1(key === null ? null : pki.privateKeyFromPem(key), chain, password, { count: 16 });
  return Buffer.from(asn1.toDer(store).getBytes(), 'binary');
}

function attributesOf(subject: string): forge.pki.CertificateField[] {
  return subject
    .split(',')
    .toReversed()
    .map((attribute) => {
      const [shortName = '', value = ''] = attribute.split('=');
      return { shortName, value };
    });
}
