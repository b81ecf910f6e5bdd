// Two events that name the group which handles their kind, and a replay mark between them.
import { json, topic } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';

function contracts() {
  const Members = topic('members', json(), { partitions: 1 });
  return { Members, Joined: Members.eventKind('joined', json()), Left: Members.eventKind('left', json()) };
}

export async function write(store) {
  const { Members, Left } = contracts();
  const { bus } = await store.startBus('club', { announcements: false });
  const handler = bus.subscribe(Left, () => {});
  await handler.ready();
  await bus.publish(Left, 1);
  await waitFor('the first event', () => handler.health().handled === 1);
  await handler.close(10_000);
  const group = bus.group(Members);
  await group.pause();
  await group.moveTo('earliest');
  await group.resume();
  await bus.publish(Left, 2);
}

export async function read(store) {
  const { bus } = await store.startBus('club', { announcements: false, limits: { unhandledKindWaitMs: 100 } });
  const handler = bus.subscribe(contracts().Joined, () => {});
  await waitFor('the dead letter', () => handler.health().deadLettered > 0);
  const dead = await Array.fromAsync(bus.deadLetters('members.club').list());
  return { skipped: handler.health().skippedKinds, dead: dead.map(({ value }) => Buffer.from(value).toString()) };
}

export const expected = () => ({ skipped: { left: 1 }, dead: ['2'] });
