import { deriveScramCredential } from '@trunkline/broker';
import { fromBase64 } from '@trunkline/kernel';
import {
  SCRAM_ITERATIONS_MAX,
  SCRAM_ITERATIONS_MIN,
  SCRAM_MECHANISMS,
  type ScramCredentialRecord,
  scramRecordError,
} from '@trunkline/broker-metadata';
import { nodeRandom, nodeScramHashes } from '@trunkline/platform';

const FORM = 'must have the form SCRAM-SHA-256=[name=NAME,password=PASSWORD]';
const FIELD = /(name|password|salt|saltedpassword|iterations)=(?:"([^"]*)"|([^,]*))(?:,\s*|$)/gy;

/** Parses a value of `--add-scram`, in the syntax of `kafka-storage`. Errors never quote it: it has a password. */
export async function parseScramOption(text: string): Promise<ScramCredentialRecord> {
  const [, mechanismName, list = ''] = /^([\w-]+)=\[(.*)\]$/s.exec(text.trim()) ?? [];
  const mechanism = SCRAM_MECHANISMS.find(({ name }) => name === mechanismName);
  const matches = [...list.matchAll(FIELD)];
  if (mechanism === undefined || matches.map(([field]) => field).join('') !== list) throw new Error(FORM);
  const fields = new Map(matches.map(([, key, quoted, plain]) => [key, quoted ?? plain ?? '']));
  const iterations = Number(fields.get('iterations') ?? SCRAM_ITERATIONS_MIN);
  if (!Number.isInteger(iterations) || iterations < SCRAM_ITERATIONS_MIN || iterations > SCRAM_ITERATIONS_MAX) {
    throw new Error(`needs iterations from ${SCRAM_ITERATIONS_MIN} to ${SCRAM_ITERATIONS_MAX}`);
  }
  const [salt, saltedPassword] = ['salt', 'saltedpassword'].map((key) => {
    const bytes = fromBase64(fields.get(key) ?? '');
    if (bytes === undefined) throw new Error(`needs its ${key} in base64`);
    return bytes.byteLength > 0 ? bytes : undefined;
  });
  const password = fields.get('password');
  const secret = password
    ? { password, salt, iterations }
    : salt && saltedPassword && { saltedPassword, salt, iterations };
  if (secret === undefined) throw new Error('needs a password, or a saltedpassword and its salt');
  const credential = await deriveScramCredential(mechanism, secret, nodeScramHashes, nodeRandom);
  const name = fields.get('name') ?? '';
  const record = { kind: 'scram-credential', name, mechanism: mechanism.code, ...credential } as const;
  const error = scramRecordError(record);
  if (error !== undefined) throw new Error(`is invalid: ${error.detail}`);
  return record;
}
