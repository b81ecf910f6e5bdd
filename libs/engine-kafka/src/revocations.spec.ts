import { setImmediate as nextTick } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { PartitionDispatcher } from '@trunkline/bus/engine';
import { ManualClock } from '@trunkline/test-support';
import { Revocations } from './revocations.js';

const PARTITION = { topic: 'orders', partition: 0 };
const MESSAGE = { channel: 'orders', partition: 0, key: null, value: null, headers: new Map(), timestampMs: 0 };

/** Revokes a partition in which one message is running. */
function revokeBusy(deadlineMs: number) {
  const clock = new ManualClock();
  const ends: (() => void)[] = [];
  const deliver = () => new Promise<void>((end) => ends.push(end));
  const dispatcher = new PartitionDispatcher({ order: 'none', concurrency: 4, clock, deliver });
  const read = () => {
    const partition = dispatcher.assign('orders', 0, 0);
    partition.offer({ ...MESSAGE, offset: 0, attempt: 1 });
    return partition;
  };
  let assigned = read();
  const commits: number[] = [];
  const release = async () => void commits.push(assigned.position);
  const reader = { assignedOf: () => assigned };
  const revocations = new Revocations({ clock, dispatcher, reader, isServing: () => true, release });
  const ended = revocations.run([PARTITION], () => {}, deadlineMs);
  const rewind = () => {
    assigned.revoke();
    assigned = read();
  };
  return { dispatcher, revocations, ended, commits, ends, rewind };
}

it('keeps the results of a moving partition when the membership is lost, in case it returns', async () => {
  const { dispatcher, revocations, ended, commits, ends } = revokeBusy(Infinity);
  expect(revocations.cancelAll()).toEqual([]);
  ends[0]!();
  await ended;
  expect({ commits, partitions: [...dispatcher.partitions] }).toMatchObject({
    commits: [],
    partitions: [{ position: 1 }],
  });
});

it('gives up a partition that has a deadline when the membership is lost, and commits nothing', async () => {
  const { revocations, ended, commits, ends } = revokeBusy(5_000);
  expect(revocations.cancelAll()).toEqual([PARTITION]);
  ends[0]!();
  await ended;
  expect(commits).toEqual([]);
});

it('also waits for the runs that start after the reader has rewound', async () => {
  const { ended, commits, ends, rewind } = revokeBusy(Infinity);
  rewind();
  await nextTick();
  ends[1]!();
  await ended;
  expect(commits).toEqual([1]);
});
