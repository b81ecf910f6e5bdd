import { expect, it } from '@jest/globals';
import { VirtualClock } from '@trunkline/platform';
import type { OutgoingMessage } from '../core/engine.js';
import { type AwaitingResponse, type MonitorDependencies, ResponderMonitor } from './responder-monitor.js';

/** No call has a responder. The cancellations of the call `slow` are stored only after `store`. */
function setUp() {
  const clock = new VirtualClock();
  const stored = Promise.withResolvers<void>();
  const pending = new Set<AwaitingResponse>();
  const seen = { failures: [] as string[], cancellations: [] as string[] };
  const group = { members: 0 };
  const send = async ({ channel }: OutgoingMessage) => {
    seen.cancellations.push(channel);
    if (channel === 'slow.control') await stored.promise;
  };
  const engine = { capabilities: { members: { count: async () => group.members } } };
  const deps = { clock, engine, limits: { responderAbsenceMs: 1_000 }, batcher: { send } };
  const monitor = new ResponderMonitor(
    deps as unknown as MonitorDependencies,
    () => pending,
    (request, { code }) => {
      pending.delete(request);
      seen.failures.push(`${request.call} ${code}`);
    },
  );
  const request = (call: string) => {
    pending.add({ call, id: call, startedMs: clock.monotonicMs(), isBroadcast: false });
    monitor.watch(call);
  };
  return { clock, seen, group, request, store: stored.resolve };
}

it('fails the requests of other calls while the cancellation of one call is not stored', async () => {
  const { clock, seen, request } = setUp();
  request('slow');
  await clock.pass(2_000);
  request('other');
  await clock.pass(2_000);
  expect(seen).toEqual({ failures: ['other NO_RESPONDER'], cancellations: ['slow.control', 'other.control'] });
});

it('notices a responder that comes and goes while a cancellation is not stored', async () => {
  const { clock, seen, group, request, store } = setUp();
  request('slow');
  await clock.pass(2_000);
  group.members = 1;
  await clock.pass(2_000);
  group.members = 0;
  store();
  await clock.pass(100);
  expect(seen.failures).toEqual(['slow RESPONDER_LOST']);
});
