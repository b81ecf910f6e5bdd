// Mistakes of a new user that the compiler does not catch.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { Bus, Reject, queue, text } from '@trunkline/bus';
import { EmbeddedBroker, embedded } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { MemoryEngine } from '@trunkline/engine-memory';
import { RedisDedupeStore, redis } from '@trunkline/engine-redis';
import { TrunklineModule } from '@trunkline/nest';
import { TrunklineClient, TrunklineServer } from '@trunkline/nest/transport';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger } from '@trunkline/test-support';

let logger: RecordingLogger;
const opened: { close(): unknown }[] = [];
beforeEach(() => void (logger = new RecordingLogger()));
afterEach(async () => {
  for (const each of opened.splice(0).toReversed()) await each.close();
});

function createBus(options = {}) {
  const bus = new Bus({
    service: 'shop',
    engine: new MemoryEngine(),
    clock: nodeClock,
    random: nodeRandom,
    logger,
    ...options,
  });
  opened.push(bus);
  return bus;
}
const misspelt = (name: string): object => ({ [name]: 3 });

describe('a misspelt option is rejected', () => {
  it('by the bus and the transport', () => {
    expect(() => createBus(misspelt('validateonsend'))).toThrow(
      'Bus has no option "validateonsend"; use validateOnSend',
    );
    expect(() => createBus({ retry: misspelt('tries') })).toThrow('Bus: retry has no option "tries"');
    const options = { service: 'shop', engine: new MemoryEngine(), ...misspelt('timeout') };
    expect(() => new TrunklineServer(options)).toThrow('TrunklineServer has no option "timeout"; use timeoutMs');
    expect(() => new TrunklineClient(options)).toThrow('TrunklineClient has no option "timeout"; use timeoutMs');
  });

  it("by the module, also in a factory's result", async () => {
    const useFactory = () => ({ service: 'shop', engine: new MemoryEngine(), globalEnhancer: false });
    const compiled = Test.createTestingModule({ imports: [TrunklineModule.forRootAsync({ useFactory })] }).compile();
    await expect(compiled).rejects.toThrow('TrunklineModule has no option "globalEnhancer"');
  });

  it.each(['interceptors', 'sendInterceptors'])('rejects false as the %s of a traced module', async (name) => {
    const options = { service: 'shop', engine: new MemoryEngine(), traces: true, [name]: false };
    const imports = [TrunklineModule.forRoot(options)];
    await expect(Test.createTestingModule({ imports }).compile()).rejects.toThrow(`${name} must be an array`);
  });

  it('rejects an option of the module beside the factory of forRootAsync', () => {
    const options = { useFactory: () => ({ service: 'shop', engine: new MemoryEngine() }), handlers: false };
    expect(() => TrunklineModule.forRootAsync(options)).toThrow(
      'has no option "handlers"; use the result of the factory for it',
    );
  });

  it('by kafka() and Redis before they connect, so that ssl sends nothing in plain text', () => {
    const [secure, url] = [{ ssl: true }, 'redis://:password@127.0.0.1:1'];
    expect(() => kafka({ brokers: ['127.0.0.1:1'], ...secure })).toThrow('[MISUSE] kafka has no option "ssl"; use tls');
    expect(() => redis({ url, ...secure })).toThrow('[MISUSE] redis has no option "ssl"; use tls');
    expect(() => new RedisDedupeStore({ url, ...secure })).toThrow('redis has no option "ssl"; use tls');
    const sentinel = { name: 'main', nodes: ['127.0.0.1:1'], ...misspelt('sentinelPassword') };
    expect(() => redis({ sentinel })).toThrow('redis: sentinel has no option "sentinelPassword"');
  });

  it('by the local engines, before they start', () => {
    expect(() => embedded(misspelt('datadir'))).toThrow('embedded has no option "datadir"; use dataDir');
    expect(() => embedded({ nodes: 3, ...misspelt('datadir') })).toThrow('embedded has no option "datadir"');
    expect(() => new MemoryEngine(misspelt('jobstore'))).toThrow('memory has no option "jobstore"; use jobStore');
  });
});

it('an undefined service is named in the error', () => {
  expect(() => createBus({ service: undefined })).toThrow(/MISUSE.*service.*must be a string, got undefined/);
});

it('a second instance on embedded() is told to share a server', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'trunkline-mistakes-'));
  opened.push({ close: () => rmSync(dataDir, { recursive: true }) });
  await createBus({ engine: embedded({ dataDir }) }).start();
  await expect(embedded({ dataDir, lockWaitMs: 0 }).start()).rejects.toThrow(
    'share a server through kafka() or redis()',
  );
});

it("a redrive by a queue's name is told the group, with or without the contract", async () => {
  const broker = await EmbeddedBroker.start({ memory: true });
  opened.push(broker);
  const Mail = queue('email.send', text(), { tracked: true });
  const [app, script] = [createBus({ engine: broker.engine() }), createBus({ engine: broker.engine() })];
  app.work(Mail, () => Promise.reject(new Reject('no template')));
  await Promise.all([app.start(), script.start()]);
  const { id } = await app.enqueue(Mail, 'job');
  await expect(app.job(Mail, id).result()).rejects.toThrow('no template');
  for (const bus of [app, script])
    for (const name of ['email.send', 'orders.shop']) await bus.deadLetters(name).redrive();
  const advice = expect.stringContaining('pass the name of its group, "email.send.workers"');
  expect(logger.messages('warn').filter((line) => line.startsWith('deadLetters'))).toEqual([advice, advice]);
});
