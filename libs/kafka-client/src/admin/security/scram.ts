import { utf8 } from '@trunkline/kernel';
import { AlterUserScramCredentials, DescribeUserScramCredentials } from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import { type CallOptions, requireInteger } from '../admin-options.js';
import { type AdminScope, AdminCall } from '../core/admin-call.js';
import { USER } from '../core/keys.js';
import { noValue } from '../core/numbers.js';
import { type Outcome, Outcomes, attempt } from '../core/outcome.js';
import { execute, executeOne } from '../core/execute.js';
import { toAnyBroker, toController } from '../core/routes.js';
import { enumTable } from '../core/enum-table.js';

const MECHANISMS = enumTable('the mechanism', { 'SCRAM-SHA-256': 1, 'SCRAM-SHA-512': 2 });
const HASHES = { 'SCRAM-SHA-256': 'sha256', 'SCRAM-SHA-512': 'sha512' } as const;

export type ScramMechanism = (typeof MECHANISMS.all)[number];

/** Describes a user's credential. Brokers never return the secret. */
export interface ScramCredential {
  readonly mechanism: ScramMechanism | 'unknown';
  readonly iterations: number;
}

export interface ScramUpsertion {
  readonly user: string;
  readonly mechanism: ScramMechanism;
  /** Only the salted hash is sent to the broker. */
  readonly password: string;
  /** PBKDF2 iterations, from 4,096 to 16,384. Default: 4,096. */
  readonly iterations?: number;
  /** 16 to 1,024 bytes. Default: random. */
  readonly salt?: Uint8Array;
}

export interface ScramDeletion {
  readonly user: string;
  readonly mechanism: ScramMechanism;
}

export interface ScramChanges {
  readonly set?: readonly ScramUpsertion[];
  readonly remove?: readonly ScramDeletion[];
}

const ITERATIONS = { default: 4_096, least: 4_096, most: 16_384 };
const SALT_BYTES = { default: 32, least: 16, most: 1_024 };

/** Manages users' SCRAM credentials (KIP-554). */
export class AdminScram {
  readonly #scope: AdminScope;

  constructor(scope: AdminScope) {
    this.#scope = scope;
  }

  /** Describes the credentials of the given users, or of all. A user without any fails with RESOURCE_NOT_FOUND. */
  async describe(
    users?: readonly string[],
    options: CallOptions = {},
  ): Promise<Outcomes<string, readonly ScramCredential[]>> {
    const call = new AdminCall(this.#scope, options);
    if (users?.length === 0) return new Outcomes<string, readonly ScramCredential[]>(USER, []); // Brokers treat an empty list as all users.
    return executeOne(call, 'scram credentials', toAnyBroker, async (target) => {
      const request = { users: users?.map((name) => ({ name })) ?? null };
      const { body } = await call.request(target, DescribeUserScramCredentials, request);
      KafkaError.check(body.errorCode, 'scram credentials', body.errorMessage);
      return new Outcomes(
        USER,
        body.results.map((reported): readonly [string, Outcome<readonly ScramCredential[]>] => [
          reported.user,
          attempt(() => {
            KafkaError.check(reported.errorCode, USER.text(reported.user), reported.errorMessage);
            return reported.credentialInfos.map(({ mechanism, iterations }) => ({
              mechanism: MECHANISMS.nameOf(mechanism),
              iterations,
            }));
          }),
        ]),
      );
    });
  }

  /**
   * Sets and removes credentials. A user may appear only once per call, even with different mechanisms; otherwise
   * brokers respond with DUPLICATE_RESOURCE. A user whose change fails keeps the previous credentials.
   *
   * Rejects with MISUSE if the client has no `hashes` port.
   */
  async alter(changes: ScramChanges, options: CallOptions = {}): Promise<Outcomes<string, void>> {
    const call = new AdminCall(this.#scope, options);
    const { set = [], remove = [] } = changes;
    const salted = await Array.fromAsync(set, (upsertion) => this.#salted(upsertion));
    const deletions = remove.map(({ user, mechanism }) => ({ name: user, mechanism: MECHANISMS.codeOf(mechanism) }));
    const upsertionsOf = Map.groupBy(salted, ({ name }) => name);
    const deletionsOf = Map.groupBy(deletions, ({ name }) => name);
    return execute<string, void>(call, {
      kind: USER,
      keys: [...new Set([...upsertionsOf.keys(), ...deletionsOf.keys()])],
      route: toController(call),
      request: async ({ target, keys }, tracker) => {
        const { body } = await call.request(target, AlterUserScramCredentials, {
          deletions: keys.flatMap((user) => deletionsOf.get(user) ?? []),
          upsertions: keys.flatMap((user) => upsertionsOf.get(user) ?? []),
        });
        for (const { user, errorCode, errorMessage } of body.results) {
          tracker.complete(user, errorCode, errorMessage, noValue);
        }
      },
    });
  }

  async #salted({ user, mechanism, password, iterations = ITERATIONS.default, salt }: ScramUpsertion): Promise<{
    name: string;
    mechanism: number;
    iterations: number;
    salt: Uint8Array;
    saltedPassword: Uint8Array;
  }> {
    const { hashes, random } = this.#scope.cluster.ports;
    const about = USER.text(user);
    if (hashes === undefined)
      throw new KafkaError('MISUSE', 'SCRAM requires the hashes port; pass nodeScramHashes to KafkaClient', { about });
    if (password === '') throw new KafkaError('MISUSE', 'the password is empty', { about });
    requireInteger(iterations, `the iterations of ${about}`, ITERATIONS.least, ITERATIONS.most);
    const own = salt ?? Uint8Array.from({ length: SALT_BYTES.default }, () => random.below(256));
    requireInteger(own.length, `the salt length in bytes of ${about}`, SALT_BYTES.least, SALT_BYTES.most);
    const number = MECHANISMS.codeOf(mechanism);
    const saltedPassword = await hashes.pbkdf2(HASHES[mechanism], utf8(password), own, iterations);
    return { name: user, mechanism: number, iterations, salt: own, saltedPassword };
  }
}
