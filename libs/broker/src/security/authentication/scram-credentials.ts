import { type Hashes, type Random, utf8 } from '@trunkline/kernel';
import { SCRAM_ITERATIONS_MIN, type ScramCredential, type ScramMechanism } from '@trunkline/broker-metadata';
import { scramKeys } from '@trunkline/kafka-protocol';

/** A user's secret: the password, or the result of PBKDF2 on it. */
export type ScramSecret =
  | { readonly password: string; readonly salt?: Uint8Array | undefined; readonly iterations?: number | undefined }
  | { readonly saltedPassword: Uint8Array; readonly salt: Uint8Array; readonly iterations: number };

/** Derives what a server stores for a user. The caller must have checked `iterations` if there is a password. */
export async function deriveScramCredential(
  { algorithm }: ScramMechanism,
  secret: ScramSecret,
  hashes: Hashes,
  random: Random,
): Promise<ScramCredential> {
  const { salt = utf8(random.uuid() + random.uuid().slice(0, 3)), iterations = SCRAM_ITERATIONS_MIN } = secret;
  const salted =
    'password' in secret
      ? await hashes.pbkdf2(algorithm, utf8(secret.password), salt, iterations)
      : secret.saltedPassword;
  const { storedKey, serverKey } = scramKeys(hashes, algorithm, salted);
  // The salt is copied, because it may be a view on a large network buffer.
  return { salt: Uint8Array.from(salt), storedKey, serverKey, iterations };
}
