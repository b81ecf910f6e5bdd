import { expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { countDelayed } from './delayed-jobs.js';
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
