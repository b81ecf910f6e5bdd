import { describe, expect, it } from '@jest/globals';
import { describeSettings } from '@trunkline/broker';
import {
  BROKER_CONFIG_DEFINITIONS,
  GROUP_CONFIG_DEFINITIONS,
  TOPIC_CONFIG_DEFINITIONS,
} from '@trunkline/broker-metadata';
import { readSourceTree } from './source-tree.js';

/** Files that define, validate or list settings without acting on them. */
const TABLES = /\/config\/([a-z-]+-configs|[a-z-]+-settings|setting-[a-z]+)\.ts$/;
const READ_WITHOUT_EFFECT = new Set([
  'controller.quorum.bootstrap.servers', // Read only to reject it where it would be expected to form a cluster.
]);

const code = [...readSourceTree()]
  .filter(
    ([path]) =>
      /^libs\/broker(-metadata|-coordinator)?\/src\//.test(path) && !path.endsWith('.spec.ts') && !TABLES.test(path),
  )
  .map(([, text]) => text)
  .join('\n');

/** Whether the code names the setting, or a topic or group config for which it is the default or a bound. */
function isRead(name: string): boolean {
  const bounded = /^(group\.\w+)\.(?:min|max)(\.(?!share\.sessions|size).+)$/.exec(name);
  if (bounded !== null) return isRead(`${bounded[1]}${bounded[2]}`);
  const topicSettings = [...TOPIC_CONFIG_DEFINITIONS.values(), ...GROUP_CONFIG_DEFINITIONS.values()]
    .filter(({ synonyms }) => synonyms.some((synonym) => synonym.name === name))
    .map((definition) => definition.name);
  const template = `\`${name.replace(/^(leader|follower)\./, '${side}.')}\``;
  return code.includes(template) || [name, ...topicSettings].some((each) => code.includes(`'${each}'`));
}

describe('the list of broker settings', () => {
  it('says that a setting has an effect exactly if the code reads it (see setting-effects.ts)', () => {
    const defined = describeSettings().filter(({ name }) => BROKER_CONFIG_DEFINITIONS.has(name));
    expect(defined).toHaveLength(BROKER_CONFIG_DEFINITIONS.size);
    const wrong = defined.filter(
      ({ name, hasEffect }) => hasEffect !== (isRead(name) && !READ_WITHOUT_EFFECT.has(name)),
    );
    expect(wrong).toEqual([]);
  });
});
