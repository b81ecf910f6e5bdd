import 'reflect-metadata';
import { afterEach, expect, it } from '@jest/globals';
import { Controller, type INestApplication } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Bus, Reject, TrunklineModule, Work, json, queue } from 'trunkline';
import { TrunklineConsoleModule } from 'trunkline/console';
import { memory } from 'trunkline/memory';
import { button, openConsole, screenshot } from './harness.js';

const TOKEN = 'a-token-for-the-nest-app';
let app: INestApplication | undefined;
afterEach(() => app?.close());

it('works under the path of a Nest app, opens deep links, and disables actions in read-only mode', async () => {
  const imports = [
    TrunklineModule.forRoot({ service: 'shop', engine: memory(), metrics: false }),
    TrunklineConsoleModule.forRoot({ path: '/admin/bus', token: TOKEN, readOnly: true }),
  ];
  app = await NestFactory.create({ module: class AppModule {}, imports }, { logger: false, abortOnError: false });
  await app.setGlobalPrefix('v1').listen(0, '127.0.0.1');
  const id = 'a/b%2F ü?';
  await app.get(Bus).enqueue(queue('reports', json(), { tracked: true }), {}, { id });
  const root = `${await app.getUrl()}/v1/admin/bus`;

  const page = await openConsole('', `${root}?token=${TOKEN}`);
  await page.getByRole('link', { name: 'Queues', exact: true }).click();
  await page.getByRole('link', { name: 'reports' }).click();
  await page.getByRole('link', { name: id }).click();
  await page.waitForURL(`${root}/queues/reports/jobs/${encodeURIComponent(id)}`);
  expect(await page.evaluate("document.querySelector('link[rel=icon]').href")).toContain(`${root}/assets/`);
  await page.reload();
  await page.getByText('Read-only', { exact: true }).waitFor();
  expect(await page.getByRole('heading', { level: 1 }).textContent()).toContain(id);
  expect(await page.getByRole('button', { name: 'Cancel' }).isDisabled()).toBe(true);
});

it('masks secrets until they are revealed, and never shows redacted values', async () => {
  const imports = [
    TrunklineModule.forRoot({ service: 'shop', engine: memory(), metrics: false }),
    TrunklineConsoleModule.forRoot({ token: TOKEN, redact: ['iban'] }),
  ];
  app = await NestFactory.create({ module: class AppModule {}, imports }, { logger: false, abortOnError: false });
  await app.listen(0, '127.0.0.1');
  const payload = { user: 'user-7', password: 'masked-1', bank: { iban: 'redacted-1' } };
  const options = { id: 'first', headers: { authorization: 'masked-2' } };
  await app.get(Bus).enqueue(queue('signups', json(), { tracked: true }), payload, options);
  const loginUrl = `${await app.getUrl()}/trunkline?token=${TOKEN}`;
  const open = async (path: string) => {
    const page = await openConsole(path, loginUrl);
    await page.getByText('user-7').first().waitFor();
    expect(await page.content()).not.toMatch(/(masked|redacted)-\d/);
    return page;
  };
  await open('/queues/signups');
  await open('/queues/signups/jobs/first');
  const page = await open('/messages?channel=signups');
  await page.getByText('user-7').click();
  await page.getByText('authorization').waitFor();
  expect(await page.content()).not.toMatch(/masked-\d/);
  await screenshot(page, 'secrets');
  await page.getByRole('button', { name: 'Reveal secrets' }).first().click();
  await page.getByText('masked-2').waitFor();
  expect(new Set((await page.content()).match(/(masked|redacted)-\d/g))).toEqual(new Set(['masked-1', 'masked-2']));
});

it("corrects a failed job of the app's own handler, and tails it through the app's server", async () => {
  const Invoices = queue('invoices', json<{ cents: number }>(), { tracked: true, keepPayloads: true });
  const booked: number[] = [];
  @Controller()
  class Ledger {
    @Work(Invoices)
    book({ cents }: { cents: number }) {
      if (cents < 0) throw new Reject('a negative amount');
      booked.push(cents);
    }
  }
  const imports = [
    TrunklineModule.forRoot({ service: 'shop', engine: memory(), metrics: false }),
    TrunklineConsoleModule.forRoot({ path: '/admin/bus', token: TOKEN }),
  ];
  const root = { module: class AppModule {}, imports, controllers: [Ledger] };
  app = await NestFactory.create(root, { logger: false, abortOnError: false });
  await app.listen(0, '127.0.0.1');
  await app.get(Bus).enqueue(Invoices, { cents: -5 }, { id: 'first' });
  const loginUrl = `${await app.getUrl()}/admin/bus?token=${TOKEN}`;
  const tail = await openConsole('/messages?view=tail&channel=invoices', loginUrl);
  await tail.getByText('Live', { exact: true }).waitFor();

  const page = await openConsole('/queues/invoices/jobs/first', loginUrl);
  await page.getByText('a negative amount').first().waitFor();
  await button(page, 'Edit and retry').click();
  await page.getByRole('textbox', { name: 'Payload' }).fill('{ "cents": 5 }');
  await page.getByRole('dialog').getByRole('button', { name: /retry/i }).click();
  await page.getByText('Completed', { exact: true }).first().waitFor();
  expect(booked).toEqual([5]);
  await tail.getByText('{"cents":5}').waitFor();
  await screenshot(page, 'nest-corrected');
});
