import { workersGroup } from '@trunkline/kernel';
import { topicOfGroup } from '../../core/topic-of-group.js';
import { serviceOfSchedules } from '../../queues/job-store/queue-summary.js';

/**
 * The topics that the bus creates for its own use. A suffix alone is not enough: `air.control` may be a user's topic, so
 * a name counts only if the topic or group that it belongs to exists too.
 */
export function busTopics(topics: readonly string[], groups: readonly string[]): ReadonlySet<string> {
  const existing = new Set(topics);
  const services = topics.flatMap((name) => serviceOfSchedules(name) ?? []);
  const isBusTopic = (name: string): boolean => {
    if (
      /^trunkline\.(delays|pauses)\.|trunkline\.(delays|pauses|announcements|journal)$/.test(name) ||
      /\.(inbox|tl-checkpoints|tl-delays|tl-imports|tl-jobs|tl-kinds|tl-output|tl-retry|tl-schedules|tl-snapshots)$/.test(
        name,
      )
    )
      return true;
    if (name.endsWith('.schedule'))
      return groups.includes(workersGroup(name)) || existing.has(`${workersGroup(name)}.dead`);
    const [, base = '', suffix] = /^(.+)\.(control|high|dead|redriven)$/.exec(name) ?? [];
    if (suffix === 'control' || suffix === 'high') return existing.has(base);
    // A schedule of the job store has no topic of its own.
    if (base.endsWith(workersGroup('.schedule')) && services.some((service) => base.startsWith(`${service}.`)))
      return true;
    return topicOfGroup(base, existing) !== undefined;
  };
  return new Set(topics.filter(isBusTopic));
}
