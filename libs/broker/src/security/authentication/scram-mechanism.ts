import { type Random, type Security, fromBase64, fromUtf8, printable, utf8 } from '@trunkline/kernel';
import { type ScramCredential, type ScramMechanism } from '@trunkline/broker-metadata';
import { scramMask } from '@trunkline/kafka-protocol';
import {
  LoginFailed,
  SMALL_REQUEST_BYTES_MAX,
  type SaslExchange,
  type SaslMechanism,
  requireOwnIdentity,
  unescapeName,
} from './mechanism.js';
import type { ScramDecoys } from './scram-decoys.js';

const CLIENT_FIRST =
  /^(?<header>[ny],(?:a=(?<actAs>[^,]+))?,)(?<bare>n=(?<name>[^,\0]+),r=(?<nonce>[!-+\--~]+)(?<extensions>,.*)?)$/s;
const CLIENT_FINAL = /^(?<signed>c=(?<binding>[^,]+),r=(?<nonce>[^,]+)(?:,[^,]+)*?),p=(?<proof>[^,]+)$/s;

export interface ScramMechanismOptions {
  readonly mechanism: ScramMechanism;
  readonly credentialOf: (user: string) => Promise<ScramCredential | undefined>;
  /** Whether the user's password comes from the settings. It cannot change, although its salt can. */
  readonly isStatic: (user: string) => boolean;
  /** Whether the metadata no longer has the user's credential for this mechanism. */
  readonly isRemoved: (user: string) => boolean;
  readonly decoys: ScramDecoys;
  readonly security: Security;
  readonly random: Random;
}

/** SCRAM (RFC 5802, RFC 7677) without channel binding. The server never sees the password, and runs no PBKDF2. */
export function scramMechanism(options: ScramMechanismOptions): SaslMechanism {
  return {
    requestBytesMax: SMALL_REQUEST_BYTES_MAX,
    start: () => {
      let finish: SaslExchange | undefined;
      return async (message) => {
        if (finish !== undefined) return finish(message);
        const [response, next] = await respondToFirst(fromUtf8(message), options);
        finish = next;
        return { response };
      };
    },
  };
}

async function respondToFirst(
  message: string,
  { mechanism: { algorithm }, credentialOf, isStatic, isRemoved, decoys, security, random }: ScramMechanismOptions,
): Promise<readonly [response: Uint8Array, next: SaslExchange]> {
  const {
    header = '',
    actAs = '',
    bare,
    name = '',
    nonce: clientNonce,
    extensions,
  } = CLIENT_FIRST.exec(message)?.groups ?? {};
  if (bare === undefined) throw new LoginFailed('the first message is not valid SCRAM');
  if (/,tokenauth=true(,|$)/i.test(extensions ?? '')) throw new LoginFailed('delegation tokens are not supported');
  const user = unescapeName(name);
  requireOwnIdentity(unescapeName(actAs), user);
  const credential = await credentialOf(user);
  // An unknown user fails only at the proof. A known one costs the same work, so that timing does not reveal it either.
  const decoy = { ...decoys.of(user), storedKey: security.hash(algorithm, utf8(random.uuid())) };
  const { salt, iterations, storedKey } = credential ?? decoy;
  const nonce = `${clientNonce}${random.uuid()}${random.uuid()}`;
  const serverFirst = `r=${nonce},s=${salt.toBase64()},i=${iterations}`;
  const finish: SaslExchange = async (bytes) => {
    const final = CLIENT_FINAL.exec(fromUtf8(bytes))?.groups ?? {};
    const proof = fromBase64(final['proof'] ?? '');
    if (proof?.byteLength !== storedKey.byteLength || final['binding'] !== utf8(header).toBase64()) {
      throw new LoginFailed('the final message is not valid SCRAM');
    }
    // librdkafka before 2.6.1 repeats its own nonce in front.
    if (final['nonce'] !== nonce && final['nonce'] !== `${clientNonce}${nonce}`) {
      throw new LoginFailed('the nonce is not the one of this exchange');
    }
    const signed = utf8(`${bare},${serverFirst},${final['signed']}`);
    const clientKey = scramMask(proof, security.hmac(algorithm, storedKey, signed));
    const matches = security.equal(security.hash(algorithm, clientKey), storedKey);
    if (credential === undefined) throw new LoginFailed('unknown user');
    if (!matches) throw new LoginFailed(`wrong password for ${printable(user)}`);
    // A client that logs in again has no deadline, so it could otherwise save this step for after its removal.
    const current = await credentialOf(user);
    if (!isStatic(user) && (current === undefined || !security.equal(current.storedKey, storedKey)))
      throw new LoginFailed(`the password of ${printable(user)} has changed`);
    const response = utf8(`v=${security.hmac(algorithm, credential.serverKey, signed).toBase64()}`);
    return { response, user, isRemoved: () => !isStatic(user) && isRemoved(user) };
  };
  return [utf8(serverFirst), finish];
}
