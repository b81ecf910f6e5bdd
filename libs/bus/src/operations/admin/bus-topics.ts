import { type ChannelRole, channelFor, hasRole, parseChannel, queueOfWorkers, workersGroup } from '@trunkline/kernel';
import { topicOfGroup } from '../../core/topic-of-group.js';
import { serviceOfSchedules } from '../../queues/job-store/queue-summary.js';

const UNLISTED_ROLES: ReadonlySet<ChannelRole> = new Set(['expired', 'replies', 'probe']);

/**
 * The topics that the bus creates for its own use. A suffix alone is not enough: `air.control` may be a user's topic, so
 * a name counts only if the topic or group that it belongs to exists too.
 */
export function busTopics(topics: readonly string[], groups: readonly string[]): ReadonlySet<string> {
  const existing = new Set(topics);
  const services = topics.flatMap((name) => serviceOfSchedules(name) ?? []);
  const isBusTopic = (name: string): boolean => {
    const { role, base } = parseChannel(name);
    if (/^trunkline\.(delays|pauses)\./.test(name)) return true;
    if (role === 'schedule')
      return groups.includes(workersGroup(name)) || existing.has(channelFor(workersGroup(name), 'dead'));
    if (role === 'control' || role === 'high') return existing.has(base);
    if (role !== 'dead' && role !== 'redriven') return role !== undefined && !UNLISTED_ROLES.has(role);
    // A schedule of the job store has no topic of its own.
    if (hasRole(queueOfWorkers(base) ?? '', 'schedule') && services.some((service) => base.startsWith(`${service}.`)))
      return true;
    return topicOfGroup(base, existing) !== undefined;
  };
  return new Set(topics.filter(isBusTopic));
}
