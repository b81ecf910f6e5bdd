import type { Random } from '@trunkline/kernel';
import {
  type MetadataImage,
  SCRAM_MECHANISMS,
  type ScramCredential,
  type ScramMechanism,
} from '@trunkline/broker-metadata';
import type { BrokerAuthentication } from '../../server/authenticator.js';
import type { ListenerSettings } from '../listener-settings.js';
import { SettingErrors } from '../setting-errors.js';
import type { SecurityContext } from '../tls/listener-tls.js';
import { jaasOptions } from './jaas-options.js';
import type { SaslMechanism } from './mechanism.js';
import { plainMechanism, plainUsers } from './plain-mechanism.js';
import type { SaslListener } from './sasl-authenticator.js';
import { deriveScramCredential } from './scram-credentials.js';
import { ScramDecoys } from './scram-decoys.js';
import { scramMechanism } from './scram-mechanism.js';

export const MECHANISM_NAMES: readonly string[] = ['PLAIN', ...SCRAM_MECHANISMS.map(({ name }) => name), 'OAUTHBEARER'];

export interface SaslContext extends SecurityContext {
  readonly random: Random;
  /** Looks up a credential in the metadata, once this node has loaded it. */
  readonly storedCredential: (user: string, mechanism: ScramMechanism) => Promise<ScramCredential | undefined>;
  /** The metadata, or undefined while this node is starting. */
  readonly loadedImage: () => MetadataImage | undefined;
  /** Registers what must be closed with the broker, and whose problems show in its health. */
  readonly own: (part: Pick<SaslMechanism, 'problems' | 'close'> & Pick<BrokerAuthentication, 'certificates'>) => void;
}

/** Builds the mechanisms of a listener. Rejects with a StartFault. */
export async function openSaslListener(
  settings: ListenerSettings,
  servesQuorum: boolean,
  context: SaslContext,
): Promise<SaslListener> {
  const names = settings.list('sasl.enabled.mechanisms');
  if (names.length === 0 || names.some((name) => !MECHANISM_NAMES.includes(name))) {
    throw settings.fault(`sasl.enabled.mechanisms=${names.join()} must list any of ${MECHANISM_NAMES.join(', ')}`);
  }
  const mechanisms = new Map<string, SaslMechanism>();
  const errors = new SettingErrors();
  for (const name of new Set(names)) {
    const mechanism = await errors.attempt(() => openMechanism(settings.of(name), servesQuorum, context));
    if (mechanism === undefined) continue;
    context.own(mechanism);
    mechanisms.set(name, mechanism);
  }
  errors.throwIfAny();
  const sessionMsMax = (mechanism: string): number => {
    const configured = settings.of(mechanism).integer('connections.max.reauth.ms');
    return configured > 0 ? configured : Infinity;
  };
  return {
    mechanisms,
    sessionMsMax,
    failureDelayMs: settings.config.integer('connection.failed.authentication.delay.ms'),
    timeoutMs: settings.config.integer('trunkline.authentication.timeout.ms'),
    clock: context.clock,
  };
}

async function openMechanism(
  settings: ListenerSettings,
  servesQuorum: boolean,
  context: SaslContext,
): Promise<SaslMechanism> {
  const { security, random, storedCredential } = context;
  const options = await jaasOptions(settings, security);
  const mechanism = SCRAM_MECHANISMS.find(({ name }) => name === settings.mechanism);
  if (mechanism !== undefined) {
    const decoys = new ScramDecoys(mechanism, context.loadedImage, security, random);
    // The quorum must form before any stored credential can be read, so controllers accept the user of their own login.
    const password = servesQuorum ? options.get('password') : undefined;
    const own = password ? ownCredential(mechanism, password, decoys, context) : undefined;
    const isStatic = (user: string): boolean => own !== undefined && user === options.get('username');
    const credentialOf = (user: string): Promise<ScramCredential | undefined> =>
      own !== undefined && isStatic(user) ? own(user) : storedCredential(user, mechanism);
    const isRemoved = (user: string): boolean =>
      context.loadedImage()?.scram?.get(user)?.get(mechanism.code) === undefined;
    return scramMechanism({ mechanism, credentialOf, isStatic, isRemoved, decoys, security, random });
  }
  if (settings.mechanism === 'OAUTHBEARER')
    return (await import('./oauth-mechanism.js')).oauthMechanism(settings, options, context);
  const users = plainUsers(options);
  if (users.size > 0) return plainMechanism(users, security);
  const example = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_NAME="PASSWORD";';
  throw settings.fault(`PLAIN has no users; set ${settings.prefixed('sasl.jaas.config')}=${example}`);
}

/** The credential of a controller's own login. It uses the user's decoy salt, which all nodes agree on. */
function ownCredential(
  mechanism: ScramMechanism,
  password: string,
  decoys: ScramDecoys,
  { security, random }: SaslContext,
): (user: string) => Promise<ScramCredential> {
  let latest: { readonly key: string; readonly credential: Promise<ScramCredential> } | undefined;
  return (user) => {
    const challenge = decoys.of(user);
    const key = `${challenge.iterations} ${challenge.salt.toBase64()}`;
    if (latest?.key !== key)
      latest = { key, credential: deriveScramCredential(mechanism, { password, ...challenge }, security, random) };
    return latest.credential;
  };
}
