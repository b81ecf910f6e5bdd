import { queueOfWorkers } from '@trunkline/kernel';
import type { Session } from './session.js';

/** These inspect queues or use a bus, but their subject is the brokers. */
const BROKER_COMMANDS: ReadonlySet<string> = new Set(['topics', 'groups', 'bench']);
/** Their first argument names a topic, a queue or a group. */
const CHANNEL_COMMANDS: ReadonlySet<string> = new Set(['produce', 'consume', 'tail', 'dead']);

/**
 * The session in which a top-level command runs. If the target has both brokers and Redis, a command about topics gets the
 * brokers alone. Any other keeps both, and finds its queues and calls on Redis.
 */
export async function sessionFor(session: Session, command: string, name: unknown): Promise<Session> {
  if (BROKER_COMMANDS.has(command)) return (await session.brokersOnly()) ?? session;
  if (!CHANNEL_COMMANDS.has(command) || typeof name !== 'string') return session;
  const brokers = await session.brokersOnly();
  if (brokers === undefined) return session;
  const { combination } = (await session.engine()).capabilities;
  const channel = command === 'dead' ? (queueOfWorkers(name) ?? name) : name;
  return (await combination!.locate(channel)) === 'topics' ? brokers : session;
}
