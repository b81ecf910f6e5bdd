import { ApiError, type Decision, type Random, type ReplicatedState } from '@trunkline/kernel';
import type { ConfigsImage } from '../image/image.js';
import type { MetadataRecord } from '../records.js';
import { decoySecretRecord, scramDecoySecret } from './decoy-secret.js';
import { SCRAM_ITERATIONS_MAX, SCRAM_ITERATIONS_MIN, SCRAM_MECHANISMS, type ScramRecord } from './scram-credential.js';

/** Every node keeps all credentials in memory. */
const CREDENTIALS_MAX = 50_000;
const NAME_LENGTH_MAX = 512;
const SALT_BYTES_MAX = 256;

export interface ScramOutcome {
  readonly user: string;
  readonly error: ApiError | undefined;
}

/** Why a change cannot be stored in any cluster, or undefined if it can. */
export function scramRecordError(record: ScramRecord): ApiError | undefined {
  const unacceptable = (why: string): ApiError => new ApiError('UNACCEPTABLE_CREDENTIAL', why);
  if (record.name === '' || record.name.length > NAME_LENGTH_MAX) {
    return unacceptable(`The user name must have 1 to ${NAME_LENGTH_MAX} characters`);
  }
  if (!SCRAM_MECHANISMS.some(({ code }) => code === record.mechanism)) {
    return new ApiError('UNSUPPORTED_SASL_MECHANISM', `${record.mechanism} is not a SCRAM mechanism`);
  }
  if (record.kind === 'remove-scram-credential') return undefined;
  if (record.iterations < SCRAM_ITERATIONS_MIN || record.iterations > SCRAM_ITERATIONS_MAX) {
    return unacceptable(`The iterations must be between ${SCRAM_ITERATIONS_MIN} and ${SCRAM_ITERATIONS_MAX}`);
  }
  const { length } = record.salt;
  return length > 0 && length <= SALT_BYTES_MAX
    ? undefined
    : unacceptable(`The salt must have 1 to ${SALT_BYTES_MAX} bytes`);
}

/** Decides changes to SCRAM credentials (KIP-554). */
export class ScramControl implements ReplicatedState<MetadataRecord> {
  readonly #existing = new Set<string>();

  constructor(
    private readonly configs: ConfigsImage,
    private readonly random: Random,
  ) {}

  replay(record: MetadataRecord): void {
    if (record.kind === 'scram-credential') this.#existing.add(keyOf(record));
    else if (record.kind === 'remove-scram-credential') this.#existing.delete(keyOf(record));
  }

  /** Changes users independently of each other. As in Kafka, a call may make only one change to a user. */
  alter(changes: readonly ScramRecord[]): Decision<MetadataRecord, readonly ScramOutcome[]> {
    const records: ScramRecord[] = [];
    let count = this.#existing.size;
    const decide = (own: readonly ScramRecord[]): ApiError | undefined => {
      const invalid = own.map((one) => this.#errorOf(one)).find((error) => error !== undefined);
      if (invalid !== undefined) return invalid;
      const [change] = own;
      if (change === undefined || own.length > 1) {
        return new ApiError('DUPLICATE_RESOURCE', 'A user can be changed only once in a request');
      }
      if (!this.#existing.has(keyOf(change)) && ++count > CREDENTIALS_MAX) {
        return new ApiError('POLICY_VIOLATION', `The cluster already has ${CREDENTIALS_MAX} credentials`);
      }
      records.push(change);
      return undefined;
    };
    const response = [...Map.groupBy(changes, ({ name }) => name)].map(([user, own]) => ({ user, error: decide(own) }));
    return records.length === 0 ? { records, response } : this.withDecoySecret({ records, response });
  }

  /** Adds the secret for the salts of unknown users to a decision, if the cluster has users but no secret yet. */
  withDecoySecret<T>(decision: Decision<MetadataRecord, T>): Decision<MetadataRecord, T> {
    const hasUsers = this.#existing.size > 0 || decision.records.some(({ kind }) => kind === 'scram-credential');
    if (!hasUsers || scramDecoySecret(this.configs) !== undefined) return decision;
    return { ...decision, records: [...decision.records, decoySecretRecord(this.random)] };
  }

  #errorOf(change: ScramRecord): ApiError | undefined {
    const isMissing = change.kind === 'remove-scram-credential' && !this.#existing.has(keyOf(change));
    return (
      scramRecordError(change) ??
      (isMissing ? new ApiError('RESOURCE_NOT_FOUND', 'The user has no such credential') : undefined)
    );
  }
}

function keyOf({ name, mechanism }: ScramRecord): string {
  return `${mechanism} ${name}`;
}
