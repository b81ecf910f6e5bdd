import { topicOfGroup } from '@trunkline/bus/engine';
import { baseOf, channelFor, hasRole, workersGroup } from '@trunkline/kernel';
import { CliError, UsageError } from '../core/errors.js';

/**
 * Finds the group whose dead letters `name` refers to. `name` is a group, a queue, or a topic with one such group.
 * Returns undefined for an existing topic or queue that has no dead letters.
 */
export function deadLetterGroup(name: string, topics: readonly string[]): string | undefined {
  const groups = topics.filter((topic) => hasRole(topic, 'dead')).map((topic) => baseOf(topic, 'dead'));
  const exact = groups.find((group) => group === name || channelFor(group, 'dead') === name);
  if (exact !== undefined) return exact;
  if (groups.includes(workersGroup(name))) return workersGroup(name);
  const existing = new Set(topics);
  if (!existing.has(name)) {
    throw new CliError(`no group ${name} has dead letters; "trunkline dead list" shows the groups that do`);
  }
  const candidates = groups.filter((group) => topicOfGroup(group, existing) === name).toSorted();
  if (candidates.length <= 1) return candidates[0];
  throw new UsageError(`several groups of ${name} have dead letters; name one of ${candidates.join(', ')}`);
}
