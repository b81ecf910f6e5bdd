import { bytesEqual, fromBase64, fromUtf8, utf8 } from '@trunkline/kernel';
import { scramKeys, scramMask } from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import type { ClientPorts, ScramHashes } from '../../ports.js';
import type { SaslExchange } from './exchange.js';
import { escapeName } from './oauth.js';
import type { SaslOptions } from './sasl-options.js';

/** The minimum is Kafka's. The maximum stops a broker from freezing its clients with an expensive hash. */
const ITERATIONS_MIN = 4096;
const ITERATIONS_MAX = 1_000_000;
const SERVER_MESSAGE_BYTES_MAX = 4096;
const SALT_BYTES_MAX = 1024;

type ScramOptions = Extract<SaslOptions, { readonly tokenAuthentication?: boolean }>;

/**
 * SCRAM (RFC 5802, RFC 7677, KIP-84), in which both sides prove that they know the password.
 *
 * Rejects a server nonce that does not extend the client's (the mirror image of CVE-2024-56128), fewer than 4,096 or
 * more than 1,000,000 iterations, and a wrong server signature. As in Kafka, there is no channel binding.
 */
export function scramExchange(options: ScramOptions, ports: ClientPorts, about: string): SaslExchange {
  const { hashes, random } = ports;
  const { mechanism, username, password, tokenAuthentication } = options;
  if (hashes === undefined)
    throw new KafkaError('MISUSE', `${mechanism} requires the hashes port; pass nodeScramHashes to KafkaClient`);
  if (username === '' || password === '')
    throw new KafkaError('MISUSE', 'sasl: username and password must not be empty');
  const nonce = `${random.uuid()}${random.uuid()}`;
  const extension = tokenAuthentication === true ? ',tokenauth=true' : '';
  const firstBare = `n=${escapeName(username)},r=${nonce}${extension}`;
  const proof = new ScramProof(hashes, mechanism === 'SCRAM-SHA-256' ? 'sha256' : 'sha512', utf8(password));
  let signature: Uint8Array | undefined;
  const authError = (detail: string): KafkaError =>
    new KafkaError('SASL_AUTHENTICATION_FAILED', `${mechanism}: ${detail}`, { about });
  return {
    first: utf8(`n,,${firstBare}`),
    next: async (challenge) => {
      if (challenge.length > SERVER_MESSAGE_BYTES_MAX)
        throw authError(`the broker's message is too large: ${challenge.length} bytes`);
      const message = fromUtf8(challenge);
      if (signature !== undefined) {
        checkFinal(message, signature, authError);
        return undefined;
      }
      const { serverNonce, salt, iterations } = readServerFirst(message, nonce, authError);
      const withoutProof = `c=biws,r=${serverNonce}`;
      const signed = utf8(`${firstBare},${message},${withoutProof}`);
      const computed = await proof.make(salt, iterations, signed);
      signature = computed.signature;
      return utf8(`${withoutProof},p=${computed.proof.toBase64()}`);
    },
  };
}

class ScramProof {
  constructor(
    private readonly hashes: ScramHashes,
    private readonly algorithm: 'sha256' | 'sha512',
    private readonly password: Uint8Array,
  ) {}

  async make(salt: Uint8Array, iterations: number, signed: Uint8Array) {
    const { hashes, algorithm } = this;
    const salted = await hashes.pbkdf2(algorithm, this.password, salt, iterations);
    const { clientKey, storedKey, serverKey } = scramKeys(hashes, algorithm, salted);
    return {
      proof: scramMask(clientKey, hashes.hmac(algorithm, storedKey, signed)),
      signature: hashes.hmac(algorithm, serverKey, signed),
    };
  }
}

type AuthenticationError = (detail: string) => KafkaError;

function readServerFirst(message: string, nonce: string, authError: AuthenticationError) {
  const match = /^r=([\x21-\x2b\x2d-\x7e]+),s=([A-Za-z0-9+/]+={0,2}),i=(\d{1,10})(?:,.*)?$/s.exec(message);
  if (match === null) throw authError("the broker's first message is not valid SCRAM");
  const [, serverNonce = '', saltText = '', count = ''] = match;
  if (!serverNonce.startsWith(nonce) || serverNonce.length === nonce.length)
    throw authError("the broker's nonce does not extend the client's nonce");
  const iterations = Number(count);
  if (iterations < ITERATIONS_MIN || iterations > ITERATIONS_MAX)
    throw authError(`the broker requires ${iterations} iterations; ${ITERATIONS_MIN} to ${ITERATIONS_MAX} are allowed`);
  const salt = fromBase64(saltText);
  if (salt === undefined || salt.length > SALT_BYTES_MAX)
    throw authError('the salt is too long or is not valid base64');
  return { serverNonce, salt, iterations };
}

function checkFinal(message: string, signature: Uint8Array, authError: AuthenticationError): void {
  const failed = /^e=([^,]*)/.exec(message);
  if (failed !== null) throw authError(`the broker reported ${JSON.stringify(failed[1])}`);
  const match = /^v=([A-Za-z0-9+/]+={0,2})(?:,.*)?$/s.exec(message);
  const encoded = match === null ? undefined : fromBase64(match[1]!);
  if (encoded === undefined) throw authError("the broker's final message is not valid SCRAM");
  if (!bytesEqual(encoded, signature)) throw authError('the broker does not know the password: its signature is wrong');
}
