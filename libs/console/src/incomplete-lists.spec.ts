// A name that is missing from an incomplete list is unknown, not absent.
import { afterEach, expect, it, jest } from '@jest/globals';
import { every } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { type TestConsole, startTestConsole } from '../test/console-client.js';

let server: TestConsole;
afterEach(() => server.close());

const offline = () => Promise.reject(new Error('a partition is offline'));
const UNKNOWN = { status: 503, message: expect.stringContaining('a partition is offline') };

const LOOKUPS = {
  queue: () => server.get('/queues/mail'),
  call: () => server.get('/call/price'),
  service: () => server.get('/services/shop'),
  contract: () => server.post('/messages/send', { contract: 'orders', payload: '1' }),
};

it.each(Object.entries(LOOKUPS))('says that there is no such %s if everything was read', async (_, lookUp) => {
  server = await startTestConsole();
  await expect(lookUp()).rejects.toMatchObject({ status: 404, message: expect.stringContaining('There is no') });
});

it.each(Object.entries(LOOKUPS))('does not know a %s while the announcements cannot be read', async (_, lookUp) => {
  server = await startTestConsole();
  Object.assign(server.engine.capabilities, { partitionCount: offline });
  await expect(lookUp()).rejects.toMatchObject(UNKNOWN);
});

it('does not know a queue while some groups cannot be listed', async () => {
  const engine = memory();
  const { admin } = engine.capabilities;
  const create = admin.inspector.bind(admin);
  jest.spyOn(admin, 'inspector').mockImplementation((options) => {
    const inspector = create(options);
    const read = inspector.state.bind(inspector);
    const partial = { groupsError: 'a partition is offline', isGroupListPartial: true };
    return Object.assign(inspector, { state: async () => ({ ...(await read()), ...partial }) });
  });
  server = await startTestConsole({ engine });
  await expect(LOOKUPS.queue()).rejects.toMatchObject(UNKNOWN);
});

it('does not know a schedule while the job store cannot list those of its service', async () => {
  server = await startTestConsole();
  await server.bus.schedule('report', every(60_000), () => {}).ready();
  const { schedules } = await server.get<{ schedules: { name: string }[] }>('/queues');
  await server.close();
  server = await startTestConsole({ engine: server.engine });
  jest.spyOn(server.engine.capabilities.jobs!, 'find').mockImplementation(offline);
  await expect(server.get(`/queues/${schedules[0]!.name}`)).rejects.toMatchObject(UNKNOWN);
});
