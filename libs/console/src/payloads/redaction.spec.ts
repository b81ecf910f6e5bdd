import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { bytes, json, queue, topic } from '@trunkline/bus';
import { until } from '@trunkline/test-support';
import * as fc from 'fast-check';
import { type TestConsole, startTestConsole } from '../../test/console-client.js';
import { Redaction } from './redaction.js';

const redaction = Redaction.of(['password', 'api_key'])!;

it('replaces any value of a named field, and nothing else', async () => {
  const property = fc.property(fc.jsonValue(), fc.jsonValue(), fc.nat(2), (secret, other, indent) => {
    const textOf = (value: unknown) => JSON.stringify([{ apiKey: value, other }, 'password'], null, indent);
    expect(redaction.json(textOf(secret))).toBe(textOf('[redacted]'));
  });
  await fc.assert(property, { seed: 1 });
});

it('finds an escaped name, wherever the text is cut', () => {
  const text = String.raw`{"pass\u0077ord" : {"a":["X}\"X","X"]},"id":12345678901234567890}`;
  for (let end = 0; end < text.length; end++) expect(redaction.json(text.slice(0, end))).not.toContain('X');
  expect(redaction.json(text)).toContain('"id":12345678901234567890}');
});

it.each(['password', ['a,b'], [''], [/a/]].map((names) => [names]))('rejects %j', (names) => {
  expect(() => Redaction.of(names)).toThrow('redact must be a list');
});

describe('a console that redacts', () => {
  const value = { user: 'visible', login: { password: 'hidden' } };
  const Logins = queue('logins', json(), { tracked: true, result: json(), output: json(), retry: { attempts: 1 } });
  const headers = { Authorization: 'hidden', 'nest-envelope': '{"headers":{"authorization":["hidden"]}}' };
  let api: TestConsole;
  const read = async (path: string) => await (await api.request(path)).text();

  beforeAll(async () => {
    api = await startTestConsole({ redact: ['password', 'authorization'] });
    const { bus } = api;
    bus.work(Logins, async (_, message) => {
      await message.progress(value);
      await message.emit(value);
      if (message.jobId === 'failed') throw new Error('rejected');
      return value;
    });
    for (const id of ['failed', 'completed']) {
      await bus.enqueue(Logins, value, { id, headers });
      await until(id, async () => (await bus.job(Logins, id).status())?.state === id);
    }
    await bus.publish(topic('raw', bytes()), Buffer.from('password=hidden'));
  });
  afterAll(() => api.close());

  it.each([
    '/messages/search?channel=logins&text=visible',
    '/messages/record?channel=logins&partition=0&offset=0',
    '/queues/logins/jobs',
    '/queues/logins/job?id=completed',
    '/queues/logins/job-message?id=failed',
    '/queues/logins/job-output?id=completed',
    '/dead-letters/scan?group=logins.workers&q=visible',
  ])('leaves the values out of %s', async (path) => {
    const body = await read(path);
    expect(body).toContain('visible');
    expect(body).not.toContain('hidden');
  });

  it.each([
    '/messages/search?channel=logins&text=hid',
    '/messages/search?channel=logins&field=login.password=hidden',
    '/messages/search?channel=logins&header=Authorization=hidden',
    '/dead-letters/scan?group=logins.workers&q=hid',
  ])('finds nothing for %s', async (path) => {
    const body = await read(path);
    expect(body).toContain('event: end');
    expect(body).not.toContain('visible');
  });

  it('withholds a payload that it cannot decode, and the draft of a redacted one', async () => {
    expect(await read('/messages/search?channel=raw')).toContain('"preview":"[withheld]"');
    expect(await api.get('/queues/logins/job-draft?id=failed')).toEqual({ unsupported: 'It has redacted values.' });
  });
});
