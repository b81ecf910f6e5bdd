// The windows of `dedupeMs` on Redis: one for each key, and the marked id for the senders of earlier releases.
import { json, queue } from '@trunkline/bus';
import { CENTURY_MS } from '../../application.mjs';

const Digest = queue('digest', json(), { tracked: true });
/** `dedupeMs` ends at a year, so the windows are opened through the engine. */
const DEDUPE = { id: 'digest monday', windowMs: CENTURY_MS };

export async function write(store) {
  const { bus, engine } = await store.startBus('shop', { announcements: false });
  const publish = engine.publish.bind(engine);
  engine.publish = (messages, onStored) =>
    publish(
      messages.map((message) => (message.dedupe?.id === DEDUPE.id ? { ...message, dedupe: DEDUPE } : message)),
      onStored,
    );
  for (const key of ['ada', undefined]) await send(bus, key);
}

export async function read(store) {
  const { bus } = await store.startBus('shop', { announcements: false });
  return { ada: await send(bus, 'ada'), withoutKey: await send(bus, undefined), bob: await send(bus, 'bob') };
}

export const expected = () => ({ ada: false, withoutKey: false, bob: true });

async function send(bus, key) {
  return (await bus.enqueue(Digest, 'news', { key, dedupeId: 'monday', dedupeMs: 60_000 })).created;
}
