import 'reflect-metadata';
import { afterEach, expect, it, jest } from '@jest/globals';
import { Test, type TestingModule } from '@nestjs/testing';
import { Bus, TrunklineModule } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { createTestBus } from 'trunkline/testing';
import { Provider } from '../../apps/examples/src/embeddings/provider.js';
import {
  ContactStore,
  ContactsWorker,
  CrmClient,
  DealsWorker,
  ImportContacts,
  ImportWorker,
  PushDeal,
  SyncContact,
  checkKey,
} from './limits.js';

let app: TestingModule | undefined;
afterEach(async () => {
  jest.restoreAllMocks();
  await app?.close();
});

async function start(crm: Partial<CrmClient>, store: Partial<ContactStore> = {}) {
  const test = await createTestBus();
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine: embedded({ memory: true }) })];
  const clients = [
    { provide: CrmClient, useValue: crm },
    { provide: ContactStore, useValue: store },
  ];
  const providers = [ContactsWorker, DealsWorker, ImportWorker, ...clients];
  app = await test.override(Test.createTestingModule({ imports, providers })).compile();
  app.useLogger(false);
  await app.init();
  return { test, bus: app.get(Bus) };
}

it('gives each customer the requests of its plan', async () => {
  const pushed = { small: 0, large: 0 };
  const { test, bus } = await start({ push: async (tenant) => void pushed[tenant as 'small' | 'large']++ });
  for (let deal = 0; deal < 60; deal++) {
    await bus.enqueue(PushDeal, { planRequests: 5 }, { tenant: 'small' });
    await bus.enqueue(PushDeal, { planRequests: 50 }, { tenant: 'large' });
  }
  await test.time.advance(9_999);
  expect(pushed.small).toBe(5);
  expect(pushed.large).toBeGreaterThanOrEqual(45);
  expect(pushed.large).toBeLessThanOrEqual(50);
});

it('dead-letters the batch of a revoked key after one request', async () => {
  const upsert = jest.fn<CrmClient['upsert']>(async (_tenant, contacts) => checkKey({ status: 401 }, contacts));
  const { test, bus } = await start({ upsert });
  const emails = Array.from({ length: 10 }, (_, at) => `${at}@example.com`);
  await Promise.all(emails.map((email) => bus.enqueue(SyncContact, { email }, { tenant: 'acme' })));
  await test.time.advance(10_000);
  const letters = await Array.fromAsync(bus.deadLetters('contacts.sync.workers').list());
  expect({ requests: upsert.mock.calls.length, letters: letters.length }).toEqual({ requests: 1, letters: 10 });
});

it('imports one page in each run', async () => {
  const saved: string[] = [];
  const list: CrmClient['list'] = async (_tenant, cursor = '0') => ({
    contacts: [{ email: cursor }],
    nextCursor: cursor === '2' ? undefined : String(Number(cursor) + 1),
  });
  const { test, bus } = await start({ list }, { save: async (_tenant, [first]) => void saved.push(first!.email) });
  const { id } = await bus.enqueue(ImportContacts, {}, { tenant: 'acme' });
  await test.time.advance(1_000);
  const { state } = (await bus.job(ImportContacts, id).status())!;
  expect({ saved, state }).toEqual({ saved: ['0', '1', '2'], state: 'completed' });
});

it.each([
  ['2', 2_000],
  ['0', 1_000],
  ['86400', 300_000],
  ['Tue, 01 Jan 2030 12:01:30 GMT', 90_000],
  ['Tue, 01 Jan 2030 11:00:00 GMT', 1_000],
  [undefined, 30_000],
])('holds the limit after a Retry-After of %s for %d ms', async (header, delayMs) => {
  const headers = header === undefined ? {} : { 'retry-after': header };
  jest.spyOn(Date, 'now').mockReturnValue(Date.parse('2030-01-01T12:00:00Z'));
  jest.spyOn(globalThis, 'fetch').mockResolvedValue(new Response(null, { status: 429, headers }));
  await expect(new Provider('http://127.0.0.1').embed(['page'])).rejects.toMatchObject({ name: 'SlowDown', delayMs });
});
