import { expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { AnnouncedKinds } from './announced-kinds.js';

const GROUP = 'users.shop';

function announcement(instance: string, fields: object = {}): Uint8Array {
  const handlers = [{ group: GROUP, eventKinds: ['deleted'] }];
  return utf8(JSON.stringify({ instance, intervalMs: 5_000, status: 'up', handlers, ...fields }));
}

function withPeer(fields?: object): AnnouncedKinds {
  const kinds = new AnnouncedKinds({ instance: 'own', intervalMs: 5_000 });
  kinds.watch(GROUP);
  kinds.add(announcement('peer', fields), 0);
  return kinds;
}

it('counts a silent instance as stopped after 30 s', () => {
  const kinds = withPeer();
  for (let atMs = 5_000; atMs <= 60_000; atMs += 5_000) kinds.add(announcement('own'), atMs);
  expect(kinds.handledUntilMs(GROUP, 'deleted')).toBe(30_000);
});

it('does not count an outage as silence', () => {
  const kinds = withPeer();
  kinds.add(announcement('own'), 600_000);
  expect(kinds.handledUntilMs(GROUP, 'deleted')).toBe(Infinity);
});

it("takes the topic's own handler for a handler of every kind, and keeps one that was omitted for size", () => {
  const kinds = withPeer({ handlers: [{ group: GROUP }] });
  kinds.add(announcement('peer', { handlers: [], omitted: { handlers: 1 } }), 5_000);
  expect(kinds.handledUntilMs(GROUP, 'renamed')).toBe(Infinity);
});

it('knows the live instances of a group that is watched after their announcements', () => {
  const kinds = new AnnouncedKinds({ instance: 'own', intervalMs: 20_000 });
  kinds.add(announcement('idle', { intervalMs: 20_000 }), 0);
  kinds.add(announcement('stopped', { handlers: [{ group: GROUP, eventKinds: ['renamed'] }] }), 1_000);
  kinds.add(announcement('stopped', { status: 'closed' }), 2_000);
  kinds.watch(GROUP);
  const [deleted, renamed] = ['deleted', 'renamed'].map((kind) => kinds.handledUntilMs(GROUP, kind));
  expect({ deleted, renamed }).toEqual({ deleted: Infinity, renamed: -Infinity });
});
