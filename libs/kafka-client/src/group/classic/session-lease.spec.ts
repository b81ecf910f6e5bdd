import { expect, it } from '@jest/globals';
import { SessionLease } from './session-lease.js';

const CONFIGURED = { sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 60_000 };

it('keeps the session short on a broker with leases, and makes rebalances wait for the lease', () => {
  const lease = new SessionLease(CONFIGURED, 65_000);
  lease.isSupported = true;
  expect([lease.extend(30_000), lease.extend(150_000)]).toEqual([false, true]);
  expect(lease.timeouts).toEqual({ sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 150_000 });
});

it('extends the session on other brokers only on request, and not again beyond what they have rejected', () => {
  const lease = new SessionLease(CONFIGURED, 65_000);
  expect({ ...lease.timeouts, canShorten: lease.shorten() }).toEqual({ ...CONFIGURED, canShorten: false });
  expect([lease.extend(40_000), lease.shorten(), lease.extend(40_000)]).toEqual([true, true, false]);
  expect(lease.timeouts).toEqual({ ...CONFIGURED, sessionTimeoutMs: 30_000 });
});

it('starts with the preferred session, and falls back as far as the configured one', () => {
  const lease = new SessionLease({ ...CONFIGURED, preferredSessionMs: 45_000 }, 65_000);
  const tried = [lease.graceMs];
  while (lease.shorten()) tried.push(lease.graceMs);
  expect(tried).toEqual([45_000, 33_750, 25_312, 18_984, 14_238, 10_678, 10_000]);
});
