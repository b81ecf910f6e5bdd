import 'reflect-metadata';
import { afterAll, expect, it } from '@jest/globals';
import type { INestApplication } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Bus, TrunklineModule, json, queue } from 'trunkline';
import { TrunklineConsoleModule } from 'trunkline/console';
import { memory } from 'trunkline/memory';
import { openConsole } from './harness.js';

const TOKEN = 'a-token-for-the-nest-app';
let app: INestApplication | undefined;
afterAll(() => app?.close());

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
