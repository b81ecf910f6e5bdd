import type {
  ChannelSpec,
  GroupSubscription,
  PlannedAcl,
  PlannedGroup,
  PlannedResources,
  PlannedTopic,
  ResourceUse,
} from '@trunkline/bus/engine';
import { queueOfWorkers } from '@trunkline/kernel';
import { newQueue, newTopic } from './channels.js';
import { wantsLeases } from './leases/open-group.js';
import { fitsShareGroups } from './leases/share-groups/setup.js';
import type { KafkaSettings } from './options.js';
import { statesRetention } from './stated-retention.js';
import { hasCheckedConfigs } from './topic-config-check.js';
import { MIN_JOB_RETENTION_MS } from './topic-configs.js';
import { transactionalIdPrefix } from './transactions/partition-producer.js';

type Right = Omit<PlannedAcl, 'neededBy'>;

/** The topics that the engine would create for these uses, and the rights that its requests need once they exist. */
export function planKafka(
  uses: readonly ResourceUse[],
  settings: KafkaSettings,
  brokerType: 'kafka' | 'trunkline',
): PlannedResources {
  const supported = { withFlush: brokerType === 'trunkline' };
  const keepsJobs = brokerType === 'kafka' && !settings.expireJobs;
  const jobTopics = new Set(uses.flatMap((use) => ('spec' in use && use.spec.isWork === true ? use.spec.channel : [])));
  const topics = new Map<string, PlannedTopic>();
  const groups = new Map<string, PlannedGroup>();
  const acls = new Map<string, PlannedAcl>();
  for (const use of uses) {
    if ('spec' in use && use.isOnDemand !== true && use.spec.isExternal !== true && !topics.has(use.spec.channel)) {
      const { spec, isStored = false } = use;
      const topic = isStored
        ? newQueue(spec, settings, supported)
        : withJobRetention(spec, newTopic(spec, settings, supported), keepsJobs);
      topics.set(spec.channel, topic);
    }
    if (use.kind === 'join') {
      const { mode, channels } = use.subscription;
      groups.set(mode.group, { name: mode.group, topics: channels });
    }
    const rights = rightsFor(use, brokerType);
    if (keepsJobs && use.kind === 'join' && jobTopics.has(use.subscription.channels[0]!))
      rights.push(...deletionRights(use.subscription));
    if ('spec' in use) rights.push(...statedRetentionRights(use.spec, settings));
    for (const right of rights) {
      const neededBy = new Set(acls.get(keyOf(right))?.neededBy).add(use.by);
      acls.set(keyOf(right), { ...right, neededBy: [...neededBy] });
    }
  }
  // Read implies Describe.
  const isImplied = (acl: Right): boolean =>
    acl.operation === 'describe' && acls.has(keyOf({ ...acl, operation: 'read' }));
  return {
    topics: sortedValues(topics),
    groups: sortedValues(groups),
    acls: sortedValues(acls).filter((acl) => !isImplied(acl)),
  };
}

/**
 * States a queue's retention explicitly. The engine raises it only if the broker's default is too short, but a plan
 * cannot know that default.
 */
function withJobRetention({ isWork }: ChannelSpec, topic: PlannedTopic, keepsJobs: boolean): PlannedTopic {
  if (isWork !== true) return topic;
  const retentionMs = topic.configs['retention.ms'] ?? String(MIN_JOB_RETENTION_MS);
  const configs = { ...topic.configs, 'retention.ms': keepsJobs ? '-1' : retentionMs };
  return { ...topic, configs, ...(keepsJobs && { finishedRetentionMs: Number(retentionMs) }) };
}

/** What `JobRetention` needs for the workers of a queue, or for the forwarders of a delay log. */
function deletionRights({ channels, mode }: GroupSubscription): Right[] {
  const rights = channels.flatMap((topic) => [
    literal('topic', topic, 'delete'),
    literal('topic', topic, 'alter_configs'),
  ]);
  rights.push(literal('group', '*', 'describe'));
  const queue = queueOfWorkers(mode.group);
  return queue === undefined ? rights : [...rights, describeCompanions(queue)];
}

function describeCompanions(queue: string): Right {
  return { ...literal('topic', `${queue}.`, 'describe'), patternType: 'prefixed' };
}

/** What `applyStatedRetention` needs to compare a topic's retention with its contract, and to raise it. */
function statedRetentionRights(spec: ChannelSpec, { createTopics }: KafkaSettings): Right[] {
  if (!statesRetention(spec) || spec.isExternal === true) return [];
  const describe = literal('topic', spec.channel, 'describe_configs');
  return createTopics ? [describe, literal('topic', spec.channel, 'alter_configs')] : [describe];
}

function rightsFor(use: ResourceUse, brokerType: 'kafka' | 'trunkline'): Right[] {
  switch (use.kind) {
    case 'read':
    case 'write': {
      const isChecked = use.isStored !== true && hasCheckedConfigs(use.spec);
      const operations = isChecked ? ([use.kind, 'describe_configs'] as const) : [use.kind];
      return operations.map((operation) => literal('topic', use.spec.channel, operation));
    }
    case 'reply':
      return [literal('topic', use.channel, 'write')];
    case 'delete':
      return [literal('topic', use.channel, 'delete')];
    case 'companions':
      return [describeCompanions(use.queue)];
    case 'count':
      return [literal('group', use.group, 'describe')];
    case 'permits':
    case 'purge':
      return [literal('group', use.group, 'read')];
    case 'join': {
      const { subscription } = use;
      const { group } = subscription.mode;
      const rights = [literal('group', group, 'read')];
      if (brokerType === 'kafka' && wantsLeases(subscription) && fitsShareGroups(subscription)) {
        rights.push(literal('group', group, 'alter_configs'));
      }
      if (subscription.transactional === true) {
        rights.push({ ...literal('transactional_id', transactionalIdPrefix(group), 'write'), patternType: 'prefixed' });
      }
      return rights;
    }
  }
}

function literal(resourceType: Right['resourceType'], resourceName: string, operation: Right['operation']): Right {
  return { resourceType, resourceName, patternType: 'literal', operation };
}

function keyOf({ resourceType, resourceName, patternType, operation }: Right): string {
  return `${resourceType} ${resourceName} ${patternType} ${operation}`;
}

function sortedValues<T>(map: ReadonlyMap<string, T>): T[] {
  return [...map.keys()].toSorted().map((key) => map.get(key)!);
}
