import { describe, expect, it } from '@jest/globals';
import { CONFIG_RESOURCE_TYPES } from '@trunkline/broker-metadata';
import { expiredTopicsOf } from '../../libs/broker/src/backup/expired-topics.js';
import { ChannelRoles } from '../../libs/bus/src/engine-kit/combined/channel-roles.js';
import { busTopics } from '../../libs/bus/src/operations/admin/bus-topics.js';
import { isInternalName } from '../../libs/bus/src/topics/topic-pattern.js';
import { listChannels } from '../../libs/console/src/scan/channels.js';
import { checkSizeLimits } from '../../libs/engine-kafka/src/stated-settings.js';
import { ReplyTopics } from '../../libs/nest/src/transport/reply-topics.js';

// Seven features each treat a different set of the bus's channels specially. In every row, the queue `mail`, the topic
// `orders` and the call `sum` exist beside the named channel. The columns:
//
//   pattern  No topic pattern matches the channel.
//   bus      The tools list it as one of the bus's own.
//   reply    A request of `trunkline/transport` may not name it as its reply topic.
//   state    The console's search skips it.
//   restore  If it is not synced, a restore does not report that its records will expire. A delay log's never do.
//   size     Even if it is internal, the Kafka engine checks its size limit.
//   engine   The side of `combined()` that holds it. `?` means that only a lookup can decide.
const TABLE = `
  name                           pattern bus reply state restore size engine
  orders                         -       -   -     -     -       -    topics
  other                          -       -   -     -     -       -    ?
  _schemas                       x       -   -     x     -       -    ?
  mail.high                      -       x   -     -     -       -    rest
  other.high                     -       -   -     -     -       -    ?
  mail.tl-delays                 x       x   x     -     x       -    rest
  mail.high.tl-delays            x       x   x     -     x       -    rest
  mail.tl-jobs                   x       x   x     x     -       x    rest
  mail.tl-snapshots              x       x   x     x     -       -    rest
  mail.tl-output                 x       x   x     x     -       -    rest
  mail.tl-imports                x       x   x     x     -       -    rest
  mail.workers.dead              x       x   x     -     -       -    rest
  mail.workers.redriven          x       x   x     x     -       -    rest
  mail.workers.expired           x       -   x     -     -       -    rest
  other.workers.dead             x       -   x     -     -       -    ?
  orders.billing.dead            x       x   x     -     -       -    topics
  orders.billing.redriven        x       x   x     x     -       -    topics
  orders.billing.tl-retry        x       x   x     x     -       x    topics
  orders.expired                 -       -   -     -     -       -    ?
  sum.control                    x       x   -     x     x       -    rest
  air.control                    x       -   -     -     x       -    rest
  api.inbox                      x       x   -     -     x       x    rest
  api.replies                    x       -   -     -     x       x    ?
  api.reply                      -       -   -     -     -       -    ?
  api.daily.schedule             x       -   -     -     -       -    ?
  api.tl-schedules               x       x   x     -     -       -    rest
  api.tl-kinds                   x       x   x     x     x       -    topics
  api.tl-probe                   x       -   x     -     -       -    rest
  api.tl-future                  x       -   x     -     -       -    rest
  api.tl-checkpoints             x       x   x     x     -       -    rest
  trunkline.tl-checkpoints       x       x   x     x     -       -    topics
  trunkline.pauses               x       x   x     x     -       -    topics
  trunkline.delays               x       x   x     -     x       -    rest
  trunkline.announcements        x       x   x     x     x       -    topics
  trunkline.journal              x       x   x     x     x       -    topics
  eu-trunkline.pauses            x       x   x     x     -       -    topics
  eu.trunkline.delays            x       x   x     -     x       -    rest
  trunkline.delays.keepers       -       x   -     -     -       -    ?
  trunkline.pauses.old           -       x   -     -     -       -    ?
  eu.trunkline.pauses.old        -       -   -     -     -       -    ?
  flight.delays                  -       -   -     -     -       -    ?
  sales.journal                  -       -   -     -     -       -    ?
  api.tl-v2                      -       -   -     -     -       -    ?
  api.tl-                        -       -   -     -     -       -    ?
  orders.dead.letters            -       -   -     -     -       -    ?
  orders.DEAD                    -       -   -     -     -       -    ?
  undead                         -       -   -     -     -       -    ?
  dead                           -       -   -     -     -       -    ?
  .dead                          x       -   x     -     -       -    ?
  .control                       x       -   -     -     x       -    rest
  .workers.expired               x       -   x     -     -       -    ?
`;
const EXISTING = ['mail', 'orders', 'sum'];

async function isRejectedForReplies(name: string) {
  const engine = { capabilities: { hasChannel: () => Promise.resolve(false) } };
  const checked = new ReplyTopics(undefined, engine as never, () => {}).check(name);
  return await checked.then(
    () => false,
    (error: Error) => error.message.includes('is not allowed'),
  );
}

async function isSkippedBySearch(name: string) {
  const listed = [...EXISTING, name].map((channel) => ({ channel }));
  const { internal } = await listChannels({ capabilities: { listChannels: () => Promise.resolve(listed) } } as never);
  return internal.includes(name);
}

function isIgnoredByRestore(name: string) {
  const resource = { resourceType: CONFIG_RESOURCE_TYPES.topic, resourceName: name };
  const backup = {
    manifest: { clusterId: 'cluster', nodeId: 1, metadataEndOffset: 1 },
    records: [{ kind: 'config', ...resource, name: 'trunkline.flush', value: 'os' }],
    oldestMs: new Map([[name, 0]]),
  };
  return expiredTopicsOf(backup as never, Date.UTC(2020, 0)).length === 0;
}

async function hasCheckedSize(channel: string) {
  let isDescribed = false;
  const configs = { describe: () => Promise.resolve(void (isDescribed = true)) };
  await checkSizeLimits({ admin: { configs } } as never, [{ channel, isInternal: true }], 1);
  return isDescribed;
}

function engineOf(name: string) {
  const roles = new ChannelRoles({} as never);
  roles.declare('mail', 'queue');
  roles.declare('orders', 'topic');
  roles.declare('sum', 'call');
  return roles.roleOf(name) ?? '?';
}

const mark = (isMember: boolean) => (isMember ? 'x' : '-');
const [columns, ...rows] = TABLE.trim()
  .split('\n')
  .map((line) => line.trim().split(/ +/));

describe('the sets of special channels', () => {
  it.each(rows.map((row) => [row[0]!, row] as const))('classify %s', async (name, row) => {
    expect({
      name,
      pattern: mark(isInternalName(name)),
      bus: mark(busTopics([...EXISTING, name], []).has(name)),
      reply: mark(await isRejectedForReplies(name)),
      state: mark(await isSkippedBySearch(name)),
      restore: mark(isIgnoredByRestore(name)),
      size: mark(await hasCheckedSize(name)),
      engine: engineOf(name),
    }).toEqual(Object.fromEntries(columns!.map((column, at) => [column, row[at]])));
  });
});
