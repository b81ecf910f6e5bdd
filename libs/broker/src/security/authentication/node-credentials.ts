import { type Random, type Security, fromBase64, fromUtf8, utf8 } from '@trunkline/kernel';
import {
  SCRAM_ITERATIONS_MAX,
  SCRAM_ITERATIONS_MIN,
  SCRAM_MECHANISMS,
  type ScramMechanism,
} from '@trunkline/broker-metadata';
import { scramKeys, scramMask } from '@trunkline/kafka-protocol';
import type { ListenerSettings } from '../listener-settings.js';
import { jaasOptions } from './jaas-options.js';
import { tokenSource } from './node-token.js';
import type { SaslContext } from './sasl-listener.js';

/** Runs the client side of a mechanism. `send` resolves with the server's response, or rejects if it reports an error. */
export type ClientExchange = (send: (message: Uint8Array) => Promise<Uint8Array>) => Promise<void>;

/** How this node proves its identity to others with the mechanism of `settings`. Rejects with a StartFault. */
export async function nodeCredentials(settings: ListenerSettings, context: SaslContext): Promise<ClientExchange> {
  const { security, random } = context;
  const options = await jaasOptions(settings, security);
  if (settings.mechanism === 'OAUTHBEARER') {
    const token = tokenSource(settings, options, context);
    return async (send) => {
      const challenge = await send(utf8(`n,,\u0001auth=Bearer ${await token()}\u0001\u0001`));
      if (challenge.byteLength > 0) throw new Error('the token was rejected');
    };
  }
  const [user, password] = [options.get('username'), options.get('password')];
  if (!user || !password) {
    throw settings.fault(`${settings.prefixed('sasl.jaas.config')} needs the username and password of this node`);
  }
  const scram = SCRAM_MECHANISMS.find(({ name }) => name === settings.mechanism);
  if (scram !== undefined) return scramExchange(scram, user, password, security, random);
  return async (send) => void (await send(utf8(`\0${user}\0${password}`)));
}

function scramExchange(
  { algorithm }: ScramMechanism,
  user: string,
  password: string,
  security: Security,
  random: Random,
): ClientExchange {
  const name = user.replaceAll('=', '=3D').replaceAll(',', '=2C');
  return async (send) => {
    const ownNonce = `${random.uuid()}${random.uuid()}`;
    const bare = `n=${name},r=${ownNonce}`;
    const serverFirst = fromUtf8(await send(utf8(`n,,${bare}`)));
    const [, nonce = '', saltText = '', rounds] = /^r=([^,]+),s=([^,]+),i=(\d+)$/.exec(serverFirst) ?? [];
    const [salt, iterations] = [fromBase64(saltText), Number(rounds)];
    const isAffordable = iterations >= SCRAM_ITERATIONS_MIN && iterations <= SCRAM_ITERATIONS_MAX;
    if (!nonce.startsWith(ownNonce) || salt === undefined || !isAffordable)
      throw new Error('its SCRAM challenge is invalid');
    const keys = scramKeys(security, algorithm, await security.pbkdf2(algorithm, utf8(password), salt, iterations));
    const withoutProof = `c=biws,r=${nonce}`;
    const signed = utf8(`${bare},${serverFirst},${withoutProof}`);
    const proof = scramMask(keys.clientKey, security.hmac(algorithm, keys.storedKey, signed));
    const serverFinal = await send(utf8(`${withoutProof},p=${proof.toBase64()}`));
    const expected = utf8(`v=${security.hmac(algorithm, keys.serverKey, signed).toBase64()}`);
    if (!security.equal(serverFinal, expected)) throw new Error('it could not prove that it knows the password');
  };
}
