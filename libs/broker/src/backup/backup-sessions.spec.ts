import { expect, it } from '@jest/globals';
import { ZERO_UUID } from '@trunkline/kernel';
import { emptyImage } from '@trunkline/broker-metadata';
import { crc32c, nodeRandom } from '@trunkline/platform';
import { ManualClock } from '@trunkline/test-support';
import { AdminGate } from '../core/admin-gate.js';
import { BackupSessions, type BackupSessionsOptions } from './backup-sessions.js';

function setUp(brokerCount = 1) {
  const image = emptyImage('cluster');
  if (brokerCount > 1) Object.assign(image, { brokers: { size: brokerCount } });
  const clock = new ManualClock();
  const cleaner = { pauses: 0, pause: () => ((cleaner.pauses += 1), () => void (cleaner.pauses -= 1)) };
  const node = { config: { nodeId: 1 }, metadata: { image }, replicas: { image, whenOpen() {} } };
  const options = { ...node, cleaner, clock, random: nodeRandom, crc32c } as unknown as BackupSessionsOptions;
  return {
    sessions: new BackupSessions({ ...options, adminGate: new AdminGate(clock) }),
    cleaner,
    clock,
    connection: new AbortController(),
  };
}

const READ = { topicId: ZERO_UUID, partition: 0, fromOffset: 0, untilOffset: 1, maxBytes: 1 };

it('limits the sessions, and resumes compaction when their connection closes', async () => {
  const { sessions, cleaner, connection } = setUp();
  const cuts = await Promise.all(Array.from({ length: 4 }, () => sessions.cut(ZERO_UUID, connection.signal)));
  await expect(sessions.cut(ZERO_UUID, connection.signal)).rejects.toMatchObject({ code: 'THROTTLING_QUOTA_EXCEEDED' });
  await sessions.cut(cuts[0]!.backupSessionId, connection.signal);
  expect(cleaner.pauses).toBe(4);
  connection.abort();
  expect(cleaner.pauses).toBe(0);
});

it('ends a session after five idle minutes', async () => {
  const { sessions, cleaner, clock, connection } = setUp();
  const { backupSessionId } = await sessions.cut(ZERO_UUID, connection.signal);
  clock.advance(300_000);
  expect(cleaner.pauses).toBe(0);
  await expect(sessions.read({ ...READ, backupSessionId })).rejects.toMatchObject({
    code: 'FETCH_SESSION_ID_NOT_FOUND',
  });
});

it.each([Number.NaN, -1, 0.5, Infinity])('rejects a read from offset %d', async (fromOffset) => {
  const { sessions, connection } = setUp();
  const { backupSessionId } = await sessions.cut(ZERO_UUID, connection.signal);
  await expect(sessions.read({ ...READ, backupSessionId, fromOffset })).rejects.toMatchObject({
    code: 'INVALID_REQUEST',
  });
});

it('does not cut a cluster in one request', async () => {
  const { sessions, connection } = setUp(3);
  await expect(sessions.cut(ZERO_UUID, connection.signal)).rejects.toThrow('the cluster has several brokers');
});

it('allows one hold at a time, until it is released, expires or loses its connection', async () => {
  const { sessions, clock, connection } = setUp();
  const { backupSessionId: first } = await sessions.open(ZERO_UUID, connection.signal);
  const { backupSessionId: second } = await sessions.open(ZERO_UUID, new AbortController().signal);
  for (const end of [() => sessions.release(first), () => clock.advance(500), () => connection.abort()]) {
    await sessions.hold(first);
    await expect(sessions.hold(second)).rejects.toThrow('another backup is taking a cut');
    await Promise.resolve(end());
    await sessions.hold(second);
    await sessions.release(second);
  }
});
