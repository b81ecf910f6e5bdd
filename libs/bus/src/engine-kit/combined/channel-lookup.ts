import { baseOf, channelFor, workersGroup } from '@trunkline/kernel';
import { deadLetterSpec } from '../../core/dead-letter-channels.js';
import type { BusEngine, ChannelPattern, EngineCombination, EngineRole } from '../../core/engine.js';
import { ignoreRefusal } from '../../core/errors/engine-errors.js';

export type Engines = EngineCombination['engines'];

/**
 * Finds the engine of a contract's channel by its name. Existence alone does not decide, because an installation that
 * has moved leaves topics on `rest`, or queues on `topics`. A server that has the channel in its own pattern responds
 * for both, so that an outage of the other one delays nothing. Resolves with undefined if neither has.
 */
export function lookUpContract({ topics, rest }: Engines, channel: string): Promise<EngineRole | undefined> {
  const onRest = patternOn(rest, channel);
  const onTopics = patternOn(topics, channel);
  return new Promise((resolve, reject) => {
    onRest.then((pattern) => pattern === 'queue' && resolve('rest'), ignore);
    onTopics.then((pattern) => pattern === 'topic' && resolve('topics'), ignore);
    // A call's name may be a topic's too, and then stands for the topic.
    onTopics
      .then(ignore, ignore)
      .then(async () => {
        if ((await onRest) === 'call') return resolve('rest');
        // What looks like a call only on `topics` may be two unrelated topics.
        resolve((await onTopics) === 'queue' ? 'rest' : undefined);
      })
      .catch(reject);
  });
}

/** Finds the dead letters of a group that is named like a queue's. A subscriber may have chosen such a name too. */
export async function lookUpGroup({ topics, rest }: Engines, group: string, queue: string): Promise<EngineRole> {
  const { channel } = deadLetterSpec(group);
  if ((await exists(rest, channel)) || (await patternOn(rest, queue)) === 'queue') return 'rest';
  if (!(await exists(topics, channel))) return 'rest';
  return (await patternOn(topics, queue)) === 'queue' ? 'rest' : 'topics';
}

/** A server may not record a channel's pattern, but calls and queues have companion channels. */
async function patternOn(engine: BusEngine, channel: string): Promise<ChannelPattern | undefined> {
  if (!(await exists(engine, channel))) return undefined;
  const { jobs, listChannels } = engine.capabilities;
  if ((await jobs?.find(channel).catch(ignoreRefusal)) !== undefined) return 'queue';
  if (await exists(engine, channelFor(channel, 'control'))) return 'call';
  if (await exists(engine, deadLetterSpec(workersGroup(baseOf(channel, 'high'))).channel)) return 'queue';
  const listed = jobs === undefined ? undefined : await listChannels().catch(ignoreRefusal);
  return listed?.find((each) => each.channel === channel)?.isWork === true ? 'queue' : 'topic';
}

/** A channel that this process may not see is not one of its own. */
export async function exists({ capabilities }: BusEngine, channel: string): Promise<boolean> {
  return (await capabilities.hasChannel(channel).catch(ignoreRefusal)) === true;
}

function ignore(): void {}
