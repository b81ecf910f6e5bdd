import { type Uuid, utf8 } from '@trunkline/kernel';
import { ACL_OPERATIONS, ACL_RESOURCE_TYPES, type AclOperation } from '@trunkline/broker-metadata';
import {
  type AnyApi,
  type AnyType,
  CreateAcls,
  CreateTopics,
  type Decoded,
  SaslAuthenticate,
  SaslHandshake,
  errorName,
} from '@trunkline/kafka-protocol';
import { type Sender, batchOf } from '../data-fixture.js';

export const AUTHORIZER = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' };

export type Right = `${'Topic' | 'Group' | 'Cluster' | 'TransactionalId'}:${AclOperation}`;

export interface Connection extends Sender {
  close(): void;
}

/** A broker with an authorizer and a SASL/PLAIN listener, on which each user's password is its name. */
export interface SecuredBroker {
  /** A super user. */
  readonly admin: Sender;
  connect(listener: 'client' | 'controller'): Promise<Connection>;
  /** Resolves when the ACLs that `admin` has changed are in force. */
  settled(): Promise<void>;
}

export function plainUsers(users: readonly string[]): string {
  const passwords = users.map((user) => `user_${user}="${user}"`).join(' ');
  const module = 'org.apache.kafka.common.security.plain.PlainLoginModule';
  return `${module} required username="admin" password="admin" user_admin="admin" ${passwords};`;
}

export async function logIn<C extends Sender>(connection: C, user: string): Promise<C> {
  await connection.send(SaslHandshake, 1, { mechanism: 'PLAIN' });
  const { errorCode } = await connection.send(SaslAuthenticate, 2, { authBytes: utf8(`\0${user}\0${user}`) });
  if (errorCode !== 0) throw new Error(`${user} could not log in: ${errorName(errorCode)}`);
  return connection;
}

/** An ACL for CreateAcls. A name that ends in `-` is a prefix. */
export function acl(user: string, right: Right, name = '*', { deny = false, host = '*' } = {}) {
  const [type, operation] = right.split(':') as [keyof typeof ACL_RESOURCE_TYPES, AclOperation];
  return {
    resourceType: ACL_RESOURCE_TYPES[type],
    resourceName: type === 'Cluster' ? 'kafka-cluster' : name,
    resourcePatternType: type !== 'Cluster' && name.endsWith('-') ? 4 : 3,
    principal: `User:${user}`,
    host,
    operation: ACL_OPERATIONS[operation],
    permissionType: deny ? 2 : 3,
  };
}

export async function createAcls(admin: Sender, creations: readonly ReturnType<typeof acl>[]): Promise<void> {
  const errors = errorsIn(await admin.send(CreateAcls, 3, { creations }));
  if (errors.length > 0) throw new Error(`the ACLs were not created: ${errors.join()}`);
}

export async function newTopic(admin: Sender, name: string, brokerId = 1): Promise<Uuid> {
  const assignments = [{ partitionIndex: 0, brokerIds: [brokerId] }];
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  const [created] = (await admin.send(CreateTopics, 7, { topics, timeoutMs: 10_000 })).topics;
  if (created!.errorCode !== 0) throw new Error(`${name}: ${errorName(created!.errorCode)}`);
  return created!.topicId;
}

/** The distinct errors at any depth of a response. */
export function errorsIn(value: unknown): string[] {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return [];
  const errors = Object.entries(value).flatMap(([field, inner]) => {
    if (!/^(e|partitionE|acknowledgeE)rrorCode$/.test(field)) return errorsIn(inner);
    return inner === 0 ? [] : [errorName(inner as number)];
  });
  return [...new Set(errors)];
}

/** Values by field name, at any depth of a request. */
export type FieldValues = Readonly<Record<string, unknown>>;

const BY_TYPE: FieldValues = { bool: false, string: 'x', bytes: new Uint8Array(0), uuid: 'AAAAAAAAAAAAAAAAAAAAAQ' };

/** Sends a request that is generated from its schema: every list has one element, and `values` fills in the fields. */
export function sendGenerated<A extends AnyApi>(
  sender: Sender,
  api: A,
  version: number,
  values: FieldValues,
): Promise<Decoded<A['response']>> {
  return sender.send(api, version, generate(api.request.type, '', version, values) as never);
}

function generate({ shape, fallback }: AnyType, field: string, version: number, values: FieldValues): unknown {
  if (field in values) return values[field];
  if (shape.kind === 'array') return [generate(shape.of, `${field}[]`, version, values)];
  if (shape.kind === 'primitive') {
    if (shape.name === 'records') return batchOf([{ value: utf8('x'), timestampMs: Date.now() }]);
    return fallback === undefined ? (BY_TYPE[shape.name] ?? 0) : fallback;
  }
  const present = Object.entries(shape.fields).filter(
    ([name, { versions, tag }]) =>
      versions[0] <= version && version <= versions[1] && (tag === undefined || name in values),
  );
  return Object.fromEntries(present.map(([name, type]) => [name, generate(type, name, version, values)]));
}
