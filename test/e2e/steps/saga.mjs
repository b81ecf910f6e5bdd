// The surroundings of the saga example. The mocks are not idempotent: they journal every call.
import { setTimeout as sleep } from 'node:timers/promises';
import { Cancel, OrderPaid, OrderShipped, OrderSteps, Orders } from '../../../apps/examples/dist/saga/orders.js';
import { CardDeclined } from '../../../apps/examples/dist/saga/services.js';

const HOUR_MS = 3_600_000;

function mocks({ journal, scenario, mistake }) {
  const effect = (name) => async (id) => journal.write(id, `effect: ${name}`);
  const outcomeOf = (id) => journal.read(id, 'effect: propose ')[0];
  const outcomes = {
    isDecided: async (id) => mistake !== 'no check of the outcome' && outcomeOf(id) !== undefined,
    async decide(id, proposed) {
      if (mistake === 'undo only if undecided' && outcomeOf(id) !== undefined) return 'confirmed';
      journal.write(id, `effect: propose ${proposed}`);
      return outcomeOf(id);
    },
  };
  async function charge(id) {
    if (scenario === 'the card is declined') throw new CardDeclined();
    if (scenario === 'the deadline passes') await sleep(mistake === 'no key' ? 5_000 : 400); // Outlasts the deadline.
    journal.write(id, 'effect: charge');
  }
  return [outcomes, { reserve: effect('reserve'), release: effect('release') }, { charge, refund: effect('refund') }];
}

// An action that returns false is tried again.
const place =
  (waitMs) =>
  ({ service, id }) =>
    service.place({ id, cents: 2_500, shipByMs: Date.now() + waitMs });
const waitFor =
  (entry) =>
  ({ journal, id }) =>
    journal.has(id, entry);
const ship = ({ bus, id }) => bus.publish(OrderShipped, { id }, { key: id });

async function waitForPaidEvent({ bus, journal, id }) {
  if (!journal.has(id, 'sent: paid')) return false;
  for await (const { payload } of bus.history(OrderPaid)) if (payload.id === id) return true;
  return false;
}

async function waitForDeadLetter({ bus, journal, id }) {
  if (!journal.has(id, 'end: shipped')) return false;
  const deadLetters = bus.deadLetters(bus.group(OrderShipped).name);
  for await (const { error } of deadLetters.list()) if (error.text.includes(`order ${id} was shipped`)) return true;
  return false;
}

async function skipToDeadline({ bus, id }) {
  await bus.job(Cancel, `deadline/${id}`).runNow();
}

export const saga = {
  Service: Orders,
  queues: [OrderSteps],
  // No backlog shows the unacknowledged message of a subscriber or a hook.
  pointsOutsideJobs: ['end: shipped', 'sent: cancel'],
  mocks,
  scenarios: {
    'the order ships': [place(HOUR_MS), waitForPaidEvent, ship, waitFor('end: shipped'), skipToDeadline],
    'the deadline passes': [place(200), waitFor('end: cancel'), place(200), ship, waitForDeadLetter],
    'the card is declined': [place(HOUR_MS), waitFor('end: cancel')],
  },
};
