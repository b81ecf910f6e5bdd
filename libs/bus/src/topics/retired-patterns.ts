import { fromUtf8, hasRole, utf8 } from '@trunkline/kernel';
import type { BusContext } from '../core/context.js';
import { readHistory } from '../engine-kit/read-history.js';
import { KEY_INFIX, parseNames } from './initial-topic-store.js';
import { applicationTopics, parseRegExp } from './topic-pattern.js';

type Dependencies = Pick<BusContext, 'engine' | 'clock'>;

/** The key of a first start has the service, the regular expression and the handler's `group`. */
const KEY = new RegExp(`^([^/]+)${KEY_INFIX}subscribe (/.+/[a-z]*)(?: ([\\w.-]+))?$`);

/**
 * Updates the stored first starts of patterns after groups were deleted. A pattern that returns would otherwise take those
 * groups' topics for newer than itself, and run their history. Its first start lists such a topic again, and is deleted
 * with the pattern's last group.
 */
export async function retirePatternGroups(deps: Dependencies, groups: readonly string[]): Promise<void> {
  if (groups.length === 0) return;
  const { engine } = deps;
  const listed = await engine.capabilities.listChannels({ isExact: true });
  const topics = applicationTopics(listed);
  for (const { channel } of listed.filter((each) => hasRole(each.channel, 'pauses'))) {
    if ((await engine.capabilities.isReadDenied?.(channel)) === true) continue;
    for (const [key, stored] of await firstStartsIn(deps, channel)) {
      const [, service = '', expression = '', group] = KEY.exec(key)!;
      const groupOf = (topic: string): string => [topic, service, group ?? []].flat().join('.');
      const retired = topics.filter((topic) => groups.includes(groupOf(topic)));
      if (retired.length === 0) continue;
      const matching = topics.filter((topic) => mayMatch(expression, service, topic));
      const positions = await Promise.all(
        matching.map((topic) => engine.capabilities.hasPosition(topic, groupOf(topic))),
      );
      const isLast = retired.some((topic) => matching.includes(topic)) && !positions.includes(true);
      const names = new Set([...parseNames(stored), ...retired]);
      const value = isLast ? null : utf8(JSON.stringify(topics.filter((topic) => names.has(topic))));
      await engine.publish([{ channel, key: utf8(key), value, headers: new Map(), isRepair: true }]);
    }
  }
}

async function firstStartsIn(deps: Dependencies, channel: string): Promise<ReadonlyMap<string, string>> {
  const records = new Map<string, string>();
  for await (const { key, value } of readHistory(deps, channel)) {
    const name = key === null ? '' : fromUtf8(key);
    if (value === null) records.delete(name);
    else if (KEY.test(name)) records.set(name, fromUtf8(value));
  }
  return records;
}

/** A pattern matches a topic without the prefix of `channelNames`, which may be any start that it shares with the service. */
function mayMatch(expression: string, service: string, topic: string): boolean {
  const pattern = parseRegExp(expression);
  for (let length = 0; pattern !== undefined && length < service.length; length++) {
    if (topic.startsWith(service.slice(0, length)) && topic.slice(length).search(pattern) >= 0) return true;
  }
  return false;
}
