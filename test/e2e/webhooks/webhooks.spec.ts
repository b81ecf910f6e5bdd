// Runs the webhooks example as processes, through a kill and a deploy of version 2 that starts with the sender.
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type IncomingMessage, type ServerResponse, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, expect, it } from '@jest/globals';
import { Bus, type Topic, json, topic, versioned } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import {
  type TestProcess,
  freePort,
  startBrokerProcess,
  startProcess,
  startRedis,
  until,
} from '@trunkline/test-support';

const WAIT_MS = 120_000;
const CUSTOMERS = { acme: ['acme-crm', 'acme-chat'], globex: ['globex-erp'] };
const ENDPOINTS = Object.values(CUSTOMERS).flat();
const Calls = topic('usage', json<unknown>());
const Units = topic('usage', versioned(json<unknown>()).next(json<unknown>(), String));

const cleanUps: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).toReversed()) await cleanUp();
}, WAIT_MS);

async function startBroker() {
  const [port, directory] = [await freePort(), mkdtempSync(join(tmpdir(), 'trunkline-webhooks-'))];
  cleanUps.push(() => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  const broker = await startBrokerProcess(port, directory);
  return { url: `127.0.0.1:${port}`, close: () => broker.kill() };
}

/** The customers' servers. acme-chat responds to its second request with 429, and globex-erp never to its third. */
async function startEndpoints() {
  const requests = new Map(ENDPOINTS.map((id) => [id, [] as { body: string; eventId: unknown; atMs: number }[]]));
  const respond = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const [id, eventId] = [request.url!.slice(1), request.headers['webhook-id']];
    const count = requests.get(id)!.push({ body: await text(request), eventId, atMs: Date.now() });
    if (id === 'acme-chat' && count === 2) response.writeHead(429, { 'retry-after': '3' }).end();
    else if (id !== 'globex-erp' || count !== 3) response.end();
  };
  const server = createServer((request, response) => void respond(request, response).catch(() => {}));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  cleanUps.push(() => server.close().closeAllConnections());
  const endpoint = (id: string) => ({ id, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/${id}` });
  const endpoints = Object.fromEntries(Object.entries(CUSTOMERS).map(([name, ids]) => [name, ids.map(endpoint)]));
  /** The bodies that an endpoint has received, without immediate repeats. */
  const bodies = (id: string): string[] =>
    requests.get(id)!.flatMap(({ body, eventId }, at, all) => (all[at - 1]?.eventId === eventId ? [] : body));
  return { endpoints, requests, bodies };
}

const numbered = (field: string, from: number, to: number): string[] =>
  Array.from({ length: to - from }, (_, at) => JSON.stringify({ [field]: from + at }));

it.each([
  ['the broker', startBroker],
  ['Redis', () => startRedis('--appendonly', 'yes', '--appendfsync', 'always')],
])(
  'delivers every webhook in order on %s, through a kill and a deploy, and replays one customer',
  async (_, startServer) => {
    const server = await startServer();
    cleanUps.push(() => server.close());
    const { endpoints, requests, bodies } = await startEndpoints();
    const haveReceived = (count: number, ids = ENDPOINTS): Promise<unknown> =>
      until(`${count} webhooks at ${ids.join()}`, () => ids.every((id) => bodies(id).length >= count), WAIT_MS);
    const startInstance = (version: number): Promise<TestProcess> => {
      const settings = JSON.stringify({ address: server.url, version, endpoints });
      return startProcess('test/e2e/webhooks/instance.mjs', [settings], {}, (each) => cleanUps.push(() => each.kill()));
    };
    const engine = server.url.startsWith('redis:') ? redis({ url: server.url }) : kafka({ brokers: [server.url] });
    const api = new Bus({ service: 'api', engine, clock: nodeClock, random: nodeRandom });
    cleanUps.push(() => api.close());
    await api.start();
    const publish = async (contract: Topic<unknown>, payloads: string[]): Promise<void> => {
      for (const payload of payloads)
        await Promise.all(Object.keys(CUSTOMERS).map((key) => api.publish(contract, JSON.parse(payload), { key })));
    };

    const victim = await startInstance(1);
    await publish(Calls, numbered('calls', 0, 10));
    await haveReceived(10, ['acme-crm']);
    await haveReceived(3, ['acme-chat', 'globex-erp']);
    await victim.kill();
    const old = await startInstance(1);
    await haveReceived(10);
    const [, refused, retried] = requests.get('acme-chat')!;
    expect(retried!.atMs - refused!.atMs).toBeGreaterThanOrEqual(2_900);

    await publish(Units, numbered('units', 10, 20));
    await publish(Calls, numbered('calls', 20, 25)); // From an instance of the sender that is still old.
    const namesVersion = (line: string): boolean => /^health: down .*a message has version 2/.test(line);
    await until('the old instance names the version', () => old.lines.some(namesVersion), WAIT_MS);
    expect(ENDPOINTS.map((id) => bodies(id).length)).toEqual([10, 10, 10]);
    const current = await startInstance(2);
    await old.stop();
    await haveReceived(25);

    current.child.kill('SIGUSR2');
    await haveReceived(50, CUSTOMERS.acme);
    const live = [...numbered('calls', 0, 10), ...numbered('units', 10, 25)];
    const replayed = [...live, ...numbered('units', 0, 25)];
    expect(ENDPOINTS.map(bodies)).toEqual([replayed, replayed, live]);
  },
  600_000,
);
