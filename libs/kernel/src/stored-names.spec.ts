import { describe, expect, it } from '@jest/globals';
import { type ChannelRole, baseOf, channelFor, hasRole, parseChannel } from './stored-names.js';

/** Servers hold channels with these names, so none of them may change. */
const STORED: Record<ChannelRole, [base: string, name: string]> = {
  high: ['mail', 'mail.high'],
  delays: ['mail.high', 'mail.high.tl-delays'],
  jobs: ['mail', 'mail.tl-jobs'],
  snapshots: ['mail', 'mail.tl-snapshots'],
  output: ['mail', 'mail.tl-output'],
  imports: ['mail', 'mail.tl-imports'],
  expired: ['mail', 'mail.workers.expired'],
  dead: ['mail.workers', 'mail.workers.dead'],
  redriven: ['mail.workers', 'mail.workers.redriven'],
  retry: ['orders.billing', 'orders.billing.tl-retry'],
  control: ['sum', 'sum.control'],
  schedule: ['api.daily', 'api.daily.schedule'],
  inbox: ['api', 'api.inbox'],
  replies: ['api', 'api.replies'],
  schedules: ['api', 'api.tl-schedules'],
  kinds: ['api', 'api.tl-kinds'],
  probe: ['api', 'api.tl-probe'],
  pauses: ['', 'trunkline.pauses'],
  sharedDelays: ['eu-', 'eu-trunkline.delays'],
  announcements: ['eu.', 'eu.trunkline.announcements'],
  journal: ['', 'trunkline.journal'],
  checkpoints: ['trunkline', 'trunkline.tl-checkpoints'],
};
const ROLES = Object.keys(STORED) as ChannelRole[];

describe('the names of channels', () => {
  it.each(ROLES)('are built and parsed for the role %s', (role) => {
    const [base, name] = STORED[role];
    expect(channelFor(base, role)).toBe(name);
    expect(parseChannel(name)).toEqual({ role, base });
    expect(ROLES.filter((each) => hasRole(name, each))).toEqual([role]);
  });

  it.each(['', 'orders', 'dead', 'orders.dead.letters', 'orders.expired', 'flight.delays', 'api.constructor'])(
    'give "%s" no role',
    (name) => {
      expect(parseChannel(name)).toEqual({ role: undefined, base: name });
      expect(ROLES.filter((role) => baseOf(name, role) !== name)).toEqual([]);
    },
  );
});
