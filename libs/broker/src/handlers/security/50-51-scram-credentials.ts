import { ApiError, EMPTY_BYTES, type Hashes } from '@trunkline/kernel';
import { SCRAM_MECHANISMS, type ScramRecord, type MetadataManager } from '@trunkline/broker-metadata';
import {
  AlterUserScramCredentials,
  type AlterUserScramCredentialsRequest,
  DescribeUserScramCredentials,
  scramKeys,
} from '@trunkline/kafka-protocol';
import type { BrokerAuthentication } from '../../server/authenticator.js';
import { handler } from '../../server/handler.js';
import { adminError } from '../admin-error.js';
import { DESCRIBED_MAX, requireAtMost } from '../admin/request-size.js';

interface Dependencies {
  readonly metadata: MetadataManager;
  readonly authentication?: BrokerAuthentication | undefined;
}

/** Lower than for other changes, because each credential is hashed on the event loop. */
const CHANGES_MAX = 2_000;

/** DescribeUserScramCredentials (50), v0: the mechanisms and iterations of the named users, or of all. */
export const describeUserScramCredentials = handler<typeof DescribeUserScramCredentials, Dependencies>({
  api: DescribeUserScramCredentials,
  handle({ users }, { metadata: { image } }) {
    requireAtMost(users?.length ?? 0, DESCRIBED_MAX);
    const counts = new Map<string, number>();
    const names = users === null || users.length === 0 ? (image.scram?.keys() ?? []) : users.map(({ name }) => name);
    for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1);
    const results = [...counts].map(([user, count]) => {
      const credentials = image.scram?.get(user);
      if (count > 1 || credentials === undefined) {
        const error =
          count > 1
            ? new ApiError('DUPLICATE_RESOURCE', 'The user is listed more than once')
            : new ApiError('RESOURCE_NOT_FOUND', 'The user has no credentials');
        return { user, ...adminError(error), credentialInfos: [] };
      }
      const credentialInfos = [...credentials.values()].map(({ mechanism, iterations }) => ({ mechanism, iterations }));
      return {
        user,
        errorCode: 0,
        errorMessage: '',
        credentialInfos: credentialInfos.toSorted((a, b) => a.mechanism - b.mechanism),
      };
    });
    return { throttleTimeMs: 0, errorCode: 0, errorMessage: '', results };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, ...adminError(error), results: [] }),
});

/** AlterUserScramCredentials (51), v0: sets and removes credentials. Sessions that are already open continue. */
export const alterUserScramCredentials = handler<typeof AlterUserScramCredentials, Dependencies>({
  api: AlterUserScramCredentials,
  async handle({ deletions, upsertions }, components) {
    requireAtMost(deletions.length + upsertions.length, CHANGES_MAX);
    const hashes = await components.authentication?.loadSecurity();
    if (hashes === undefined)
      throw new ApiError('SECURITY_DISABLED', 'The broker was started without its security option');
    const changes = [
      ...deletions.map(({ name, mechanism }): ScramRecord => ({ kind: 'remove-scram-credential', name, mechanism })),
      ...upsertions.map((upsertion) => recordOf(upsertion, hashes)),
    ];
    const outcomes = await components.metadata.submit((controller) => controller.scram.alter(changes));
    return { throttleTimeMs: 0, results: outcomes.map(({ user, error }) => ({ user, ...adminError(error) })) };
  },
  failed: ({ deletions, upsertions }, error) => {
    const users = new Set([...deletions, ...upsertions].map(({ name }) => name));
    return { throttleTimeMs: 0, results: [...users].map((user) => ({ user, ...adminError(error) })) };
  },
});

/** The salted password is as good as the password, so only the keys derived from it are stored. */
function recordOf(upsertion: AlterUserScramCredentialsRequest['upsertions'][number], hashes: Hashes): ScramRecord {
  const { name, mechanism, iterations, salt, saltedPassword } = upsertion;
  const algorithm = SCRAM_MECHANISMS.find(({ code }) => code === mechanism)?.algorithm;
  // The controller rejects an unknown mechanism.
  const { storedKey = EMPTY_BYTES, serverKey = EMPTY_BYTES } = algorithm
    ? scramKeys(hashes, algorithm, saltedPassword)
    : {};
  return { kind: 'scram-credential', name, mechanism, iterations, salt: Uint8Array.from(salt), storedKey, serverKey };
}
