import type { Redis } from 'ioredis';
import { CURRENT_MARK } from '../../connection/release-mark.js';
import type { RedisContext } from '../../context.js';
import { asTrunklineError } from '../../errors.js';

/** A scan covers about 200,000 keys of a node, so that a large keyspace does not delay the start of a process. */
const SCAN_COUNT = 2_000;
const MAX_SCAN_STEPS = 100;
const MAX_CHANNELS_PER_COMMAND = 1_000;

/**
 * Describes the connected processes of earlier releases that use this engine's prefix. Their connections have names, but
 * do not reveal a prefix, and the documented ACL rules deny `CLIENT LIST`. Their subscriptions and sends reveal it.
 */
export async function findEarlierClients(context: RedisContext): Promise<readonly string[]> {
  try {
    const connections = await connectionsMarked(context, '');
    if (connections?.length === 0) return [];
    const activity = (await earlierSubscription(context)) ?? (await earlierSend(context));
    if (connections === undefined) return activity === undefined ? [] : [`a process that ${activity}`];
    // An idle process leaves no trace, so it counts unless it may belong to another application.
    return activity === undefined && (await hasOtherPrefix(context)) ? [] : connections;
  } catch (reason) {
    throw asTrunklineError(reason, context.settings.where);
  }
}

/** The connected processes of all releases before 0.3.0, with any prefix. Undefined if the server does not list them. */
export async function findOutdatedConnections(context: RedisContext): Promise<readonly string[] | undefined> {
  try {
    return await connectionsMarked(context, `${CURRENT_MARK}?`);
  } catch (reason) {
    throw asTrunklineError(reason, context.settings.where);
  }
}

/** `mark` is a pattern for the end of their names. Resolves with undefined if the server does not list its clients. */
async function connectionsMarked(context: RedisContext, mark: string): Promise<readonly string[] | undefined> {
  const lists = await askNodes(context, (node) => node.call('client', ['list', 'type', 'normal']));
  if (lists.includes(undefined)) return undefined;
  const name = `trunkline-(writes|reads)${mark}`;
  const pattern = new RegExp(`\\baddr=(\\S+) .* name=${name} .* db=${context.reads.database} `, 'g');
  const found = [...lists.join('\n').matchAll(pattern)];
  // A process has both, but in a cluster it connects to a node only when it needs it.
  const writers = found.filter(([, , role]) => role === 'writes');
  return (writers.length > 0 ? writers : found).map(([, address]) => `the process at ${address}`);
}

async function earlierSubscription(context: RedisContext): Promise<string | undefined> {
  const found = await askNodes(context, async (node) => {
    const names = (await node.call('pubsub', ['channels', `${context.settings.prefix}:{*}:log`])) as string[];
    for (let from = 0; from < names.length; from += MAX_CHANNELS_PER_COMMAND) {
      const step = names.slice(from, from + MAX_CHANNELS_PER_COMMAND);
      const pairs = step.flatMap((name) => [name, name + CURRENT_MARK]);
      const counts = (await node.call('pubsub', ['numsub', ...pairs])) as readonly unknown[];
      const name = step.find((_, index) => Number(counts[4 * index + 1]) > Number(counts[4 * index + 3]));
      if (name !== undefined) return `subscribes to ${name}`;
    }
    return undefined;
  });
  return found.find(Boolean);
}

/** The key of a sender expires ten minutes after its last send. */
async function earlierSend(context: RedisContext): Promise<string | undefined> {
  const key = await findKey(context, `${context.settings.prefix}:{*}:sender:[^${CURRENT_MARK}]*`, () => true);
  return key && `has written ${key} in the last ten minutes`;
}

async function hasOtherPrefix(context: RedisContext): Promise<boolean> {
  const own = `${context.settings.prefix}:{`;
  return (await findKey(context, '*:{*}:about', (key) => !key.startsWith(own))) !== undefined;
}

async function findKey(
  context: RedisContext,
  pattern: string,
  isWanted: (key: string) => boolean,
): Promise<string | undefined> {
  const scan = async (node: Redis): Promise<string | undefined> => {
    for (let step = 0, cursor = '0'; step === 0 || (cursor !== '0' && step < MAX_SCAN_STEPS); step++) {
      const [next, keys] = await node.scan(cursor, 'MATCH', pattern, 'COUNT', SCAN_COUNT);
      const key = keys.find(isWanted);
      if (key !== undefined) return key;
      cursor = next;
    }
    return undefined;
  };
  return (await askNodes(context, scan, 'master')).find(Boolean);
}

/** A node that denies or lacks a command responds with undefined. An unreachable replica is left out. */
async function askNodes<T>(
  { reads, settings }: RedisContext,
  request: (node: Redis) => Promise<T>,
  role: 'all' | 'master' = 'all',
): Promise<(T | undefined)[]> {
  const { client } = reads;
  if (client.status !== 'ready') throw new Error(`the connection is not ready (${client.status})`);
  const [nodes, replicas] = 'nodes' in client ? [client.nodes(role), client.nodes('slave')] : [[client], []];
  const responses = nodes.map(async (node) => {
    try {
      return [await request(node)];
    } catch (reason) {
      if (!asTrunklineError(reason, settings.where).retriable) return [undefined];
      if (replicas.includes(node)) return [];
      throw reason;
    }
  });
  return (await Promise.all(responses)).flat(1) as (T | undefined)[];
}
