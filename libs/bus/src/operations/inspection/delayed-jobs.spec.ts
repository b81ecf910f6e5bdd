import { expect, it } from '@jest/globals';
import { channelFor, forwardersGroup, utf8 } from '@trunkline/kernel';
import type { Inspector, ServerState } from '../../core/port/inspection.js';
import { DelayedJobCounter, countDelayed } from './delayed-jobs.js';
import { delayedMessage } from './delayed-message.js';

function job(readyMs: number, dueMs: number) {
  const headers = Object.entries({ 'tl-delay-for': 'jobs', 'tl-delay-ready': readyMs, 'tl-not-before': dueMs });
  return new Map(headers.map(([key, value]) => [key, utf8(String(value))]));
}

it('counts pending delayed jobs and finds the earliest due time', () => {
  const records = [job(50, 600), job(200, 800), job(300, 700), new Map()];
  const messages = records.flatMap((headers) => delayedMessage(headers) ?? []);
  const [forwarded, stopped] = [true, false].map((hasForwarders) => ({ messages, hasForwarders }));
  expect(countDelayed([forwarded!], 100).get('jobs')).toEqual({ count: 2, nextMs: 700 });
  expect(countDelayed([stopped!], 100).get('jobs')).toEqual({ count: 3, nextMs: 600 });
  expect(countDelayed([stopped!, forwarded!], 100).get('jobs')).toEqual({ count: 5, nextMs: 600 });
});

const LOG = channelFor('jobs', 'delays');
const denied = { name: forwardersGroup(LOG), partitions: [], error: 'denied' };

it.each([
  ['may not be described', { groups: new Map([[denied.name, denied]]) }],
  ['is missing from an incomplete list', { groups: new Map(), groupsError: 'offline' }],
])('counts the jobs that are not due yet if the group of the forwarders %s', async (_, groups) => {
  const topics = new Map([[LOG, { name: LOG, partitions: [{ partition: 0, start: 0, end: 2 }] }]]);
  const state = { takenAtMs: 100, topics, ...groups } as unknown as ServerState;
  const records = [job(50, 50), job(200, 800)].map((headers, offset) => ({
    channel: LOG,
    partition: 0,
    offset,
    headers,
  }));
  const counter = new DelayedJobCounter({ read: () => records } as unknown as Inspector);
  expect((await counter.count(state, new AbortController().signal))('jobs')).toEqual({ count: 1, nextMs: 800 });
});
