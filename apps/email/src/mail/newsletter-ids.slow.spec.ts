import 'reflect-metadata';
import { expect, it } from '@jest/globals';
import { Bus } from 'trunkline';
import { until } from '@trunkline/test-support';
import { app, live, newsletter, server, start, upload } from '../../test/newsletter-service.js';
import { SendEmail } from '../contracts.js';
import { Newsletters } from './newsletters.js';

it.each([
  ['between two batches', 500],
  ['during the last batch', 4_999],
])(
  'a cancellation %s ends the upload, and is reported',
  async (_, cancelAt) => {
    await start(true);
    await app.get(Bus).group(SendEmail).drain();
    let read = 0;
    async function* readers() {
      for (; read < 5_000; read++) {
        if (read === cancelAt) await app.inject({ method: 'DELETE', url: '/newsletters/n-1' });
        yield { to: `reader-${read}@a.example` };
      }
    }
    const sending = app
      .get(Newsletters)
      .send({ id: 'n-1', subject: 'Bells', text: 'Ding.' }, readers(), 'ed@b.example');
    await expect(sending).rejects.toThrow('n-1 was cancelled while its list was being queued');
    expect(read).toBeLessThanOrEqual(cancelAt + 500);
    expect((await live()).steps).toMatchObject([{ step: 'CANCELLED', subject: 'Newsletter n-1', others: 99 }]);
    await app.get(Bus).group(SendEmail).resume();
    await until('the report', () => server.mails.length > 0);
    expect(server.mails.map(({ subject }) => subject)).toEqual(['Report: Bells']);
  },
  60_000,
);

it('an id is rejected with another subject, and after a cancellation, also by the preview', async () => {
  await start(true);
  await newsletter(['ada@a.example']);
  const list = 'email\nbob@a.example';
  const expectRejected = async (subject: string, reason: string) => {
    const rejection = { statusCode: 409, message: expect.stringContaining(reason) };
    expect((await newsletter(['bob@a.example'], { subject })).json()).toMatchObject(rejection);
    for (const route of ['csv', 'preview']) {
      expect((await upload(`/newsletters/${route}`, list, { subject })).json()).toMatchObject(rejection);
    }
  };
  await expectRejected('Drums', 'n-1 has the subject "Bells"');
  await until('nothing waits', async () => (await live()).waiting === 0);
  expect((await app.inject('/newsletters')).json()).toMatchObject([{ subject: 'Bells', sent: 1 }]);
  await app.inject({ method: 'DELETE', url: '/newsletters/n-1' });
  await expectRejected('Bells', 'n-1 was cancelled');
});

it('an id is rejected if another subject takes it while the list is read', async () => {
  await start(true);
  async function* readers() {
    await newsletter(['ada@a.example']);
    yield { to: 'bob@a.example' };
  }
  const sending = app.get(Newsletters).send({ id: 'n-1', subject: 'Drums', text: 'Boom.' }, readers(), '');
  await expect(sending).rejects.toThrow('has the subject "Bells"');
});

it('the id of a rejected upload can be used with a corrected subject', async () => {
  await start(true);
  const list = 'email,name\nada@a.example,Ada';
  expect((await upload('/newsletters/csv', list, { subject: 'For {{nmae}}' })).statusCode).toBe(400);
  expect((await upload('/newsletters/csv', list)).json()).toMatchObject({ queued: 1 });
});

it('an id is rejected while its cancellation outlives its counts', async () => {
  await start(true);
  await app.get(Bus).jobSet(SendEmail, 'n-1/cancelled').cancel();
  expect((await newsletter(['ada@a.example'])).statusCode).toBe(409);
});
