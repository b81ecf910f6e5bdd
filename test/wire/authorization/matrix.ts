import { expect, it } from '@jest/globals';
import { HANDLERS, servedVersions } from '@trunkline/broker';
import * as apis from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { CASES, type Case } from './cases.js';
import {
  type Connection,
  type FieldValues,
  type Right,
  type SecuredBroker,
  acl,
  createAcls,
  errorsIn,
  logIn,
  newTopic,
  sendGenerated,
} from './fixture.js';

const OPERATIONS = {
  Topic: ['Read', 'Write', 'Create', 'Delete', 'Alter', 'Describe', 'DescribeConfigs', 'AlterConfigs'],
  Group: ['Read', 'Delete', 'Describe', 'DescribeConfigs', 'AlterConfigs'],
  TransactionalId: ['Write', 'Describe'],
  Cluster: [
    'Create',
    'Delete',
    'Alter',
    'Describe',
    'ClusterAction',
    'DescribeConfigs',
    'AlterConfigs',
    'IdempotentWrite',
  ],
};
const RIGHTS = Object.entries(OPERATIONS).flatMap(([type, all]) => all.map((one) => `${type}:${one}` as Right));
const IMPLIED_BY: Record<string, readonly string[]> = {
  Describe: ['Read', 'Write', 'Delete', 'Alter'],
  DescribeConfigs: ['AlterConfigs'],
};
const ERRORS: Record<string, string> = {
  Topic: 'TOPIC_AUTHORIZATION_FAILED',
  Group: 'GROUP_AUTHORIZATION_FAILED',
  Cluster: 'CLUSTER_AUTHORIZATION_FAILED',
  TransactionalId: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
};

/** A user has the rights of `allowed`, or else all except `denied`. */
interface User {
  readonly name: string;
  readonly allowed?: readonly Right[];
  readonly denied?: Right;
}

const nameOf = (rights: readonly Right[]) => rights.join('').replaceAll(':', '') || 'nobody';
const allowing = (allowed: readonly Right[]): User => ({ name: nameOf(allowed), allowed });
const denying = (denied: Right): User => ({ name: `not${nameOf([denied])}`, denied });
const firstRights = ({ needs }: Case) => needs.map((need) => [need].flat()[0]!);
const USERS = new Map(
  [
    allowing([]),
    ...RIGHTS.map((right) => allowing([right])),
    ...RIGHTS.map(denying),
    ...CASES.map(firstRights).map(allowing),
  ].map((user) => [user.name, user]),
);

export const MATRIX_USERS = [...USERS.keys()];

function has({ allowed, denied }: User, right: Right): boolean {
  if (allowed === undefined) return right !== denied;
  const [type, operation] = right.split(':');
  return [operation, ...(IMPLIED_BY[operation!] ?? [])].some((one) => allowed.includes(`${type}:${one}` as Right));
}

function expected(testCase: Case, user: User): string {
  const missing = testCase.needs.map((need) => [need].flat()).find((any) => !any.some((right) => has(user, right)));
  return missing === undefined ? 'allowed' : (testCase.error ?? ERRORS[missing[0]!.split(':')[0]!]!);
}

function titleOf({ api, label, needs }: Case): string {
  const rights = needs.map((need) => [need].flat().join(' or ')).join(' and ');
  return `${api.name}${label === undefined ? '' : ` (${label})`} needs ${rights || 'no right'}`;
}

function aclsOf({ name, allowed, denied }: User) {
  if (allowed !== undefined) return allowed.map((right) => acl(name, right, 'm-'));
  const everything = Object.keys(OPERATIONS).map((type) => acl(name, `${type}:All` as Right, 'm-'));
  return [...everything, acl(name, denied!, 'm-', { deny: true })];
}

/** Creates the users' ACLs and the resources that the requests name, and returns the values of their fields. */
async function prepare(broker: SecuredBroker, brokerId: number): Promise<FieldValues> {
  const { admin } = broker;
  await createAcls(admin, [...USERS.values()].flatMap(aclsOf));
  const fill = (value: unknown, fields: string) => Object.fromEntries(fields.split(' ').map((field) => [field, value]));
  const values = {
    ...fill('m-topic', 'name topic topicName subscribedTopicNames[]'),
    ...fill('m-group', 'groupId groupIds[]'),
    ...fill('m-txn', 'transactionalId v3AndBelowTransactionalId transactionalIds[]'),
    ...fill(99, 'brokerId controllerId voterId'),
    ...fill(-1, 'currentLeaderEpoch lastFetchedEpoch'),
    ...fill(null, 'groupInstanceId instanceId subscribedTopicRegex transactionalIdPattern'),
    topicId: await newTopic(admin, 'm-topic', brokerId),
    memberId: 'AAAAAAAAAAAAAAAAAAAAAg',
    forgottenTopicsData: [],
    timeoutMs: 5_000,
    acks: 1,
  };
  // A request about a group that does not exist fails before its topics are judged.
  const succeeds = async (api: apis.AnyApi, version: number, more: FieldValues) =>
    errorsIn(await sendGenerated(admin, api, version, { ...values, ...more })).length === 0;
  await until(
    'the groups exist',
    async () => {
      return (
        (await succeeds(apis.FindCoordinator, 3, {})) &&
        (await succeeds(apis.OffsetCommit, 8, { memberId: '' })) &&
        (await succeeds(apis.AlterShareGroupOffsets, 0, { groupId: 'm-idle' }))
      );
    },
    60_000,
  );
  await broker.settled();
  return values;
}

/**
 * Declares one test for each case. The newest version is sent by a user with each single right, and by users with all
 * rights but a needed one. Every version is sent with no right and with exactly the needed ones.
 */
export function testMatrix(broker: () => SecuredBroker, brokerId: number, skips: (testCase: Case) => boolean): void {
  const connections = new Map<string, Promise<Connection>>();
  let prepared: Promise<FieldValues> | undefined;

  async function outcome(testCase: Case, user: User, version: number): Promise<string> {
    const values = { ...(await (prepared ??= prepare(broker(), brokerId))), ...testCase.values };
    const listener = testCase.controller ? 'controller' : 'client';
    const key = `${listener} ${user.name}`;
    if (!connections.has(key))
      connections.set(
        key,
        broker()
          .connect(listener)
          .then((one) => logIn(one, user.name)),
      );
    try {
      const errors = errorsIn(await sendGenerated(await connections.get(key)!, testCase.api, version, values));
      return (
        errors.filter((error) => error.endsWith('_AUTHORIZATION_FAILED') && !error.startsWith('DELEGATION')).join() ||
        'allowed'
      );
    } catch (error) {
      connections.delete(key);
      return String(error);
    }
  }

  for (const testCase of CASES) {
    const handler = HANDLERS.find(({ api }) => api.key === testCase.api.key);
    if (handler === undefined || skips(testCase)) continue;
    const [first, last] = testCase.versions ?? servedVersions(handler);
    it(titleOf(testCase), async () => {
      const users = [...RIGHTS.map((right) => allowing([right])), ...testCase.needs.flat().map(denying)];
      const attempts = users.map((user) => ({ user, version: last }));
      for (let version = first; version <= last; version++) {
        attempts.push({ user: allowing([]), version }, { user: allowing(firstRights(testCase)), version });
      }
      const wrong: string[] = [];
      for (const { user, version } of attempts) {
        const actual = await outcome(testCase, user, version);
        if (actual !== expected(testCase, user)) wrong.push(`v${version} ${user.name}: ${actual}`);
      }
      expect(wrong).toEqual([]);

      const anonymous = await broker().connect(testCase.controller ? 'controller' : 'client');
      const values = { ...(await prepared), ...testCase.values };
      const unauthenticated = await sendGenerated(anonymous, testCase.api, last, values).then(
        (response) => errorsIn(response).join() || 'served',
        (error: Error) => error.name,
      );
      anonymous.close();
      expect(unauthenticated).toMatch(
        testCase.api === apis.ApiVersions ? /^served$/ : /^(ConnectionEnded|ILLEGAL_SASL_STATE)$/,
      );
    });
  }
}
