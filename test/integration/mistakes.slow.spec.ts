// Mistakes of a new user that the compiler does not catch.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { Bus, Reject, call, queue, text, topic } from '@trunkline/bus';
import { EmbeddedBroker, embedded } from '@trunkline/engine-embedded';
import { MemoryEngine } from '@trunkline/engine-memory';
import { TrunklineModule } from '@trunkline/nest';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger } from '@trunkline/testing';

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
const unknownOptions = () => logger.messages('warn').map((line) => line.split(' is unknown')[0]);

describe('a misspelt option gets one warning', () => {
  it.each([{}, { prefix: 'staging.' }])('in a contract, with the channel names %j', async (channelNames) => {
    const bus = createBus({ channelNames });
    const Mail = queue('mail', text(), { ...misspelt('timeout'), retry: misspelt('attemps') });
    const Digest = Mail.jobKind('digest', text(), { retry: misspelt('delay') });
    bus.subscribe(topic('orders', text(), misspelt('partition')), () => {});
    bus.respond(call('price', { request: text(), reply: text(), ...misspelt('timeout') }), () => '1');
    await bus.start();
    for (const contract of [Mail, Digest, Mail, Digest]) await bus.enqueue(contract, 'job');
    expect(unknownOptions()).toEqual([
      'topic orders: the option "partition"',
      'call price: the option "timeout"',
      'queue mail: the option "timeout"',
      'queue mail: retry: the option "attemps"',
      'queue mail, kind "digest": retry: the option "delay"',
    ]);
  });

  it("in a handler's retry", () => {
    createBus().work(queue('mail', text()), () => {}, { retry: misspelt('maxAttempts') });
    createBus().work(queue('mail', text()), () => {}, misspelt('retry'));
    expect(logger.messages('warn')).toEqual([
      'work mail: retry: the option "maxAttempts" is unknown and ignored; the options are attempts, backoff, never',
      'work mail: retry is a number and is ignored; use an object such as { attempts: 3 }',
    ]);
  });

  it('in the module and embedded()', async () => {
    const engine = embedded({ memory: true, ...misspelt('datadir') });
    const useFactory = () => ({ service: 'shop', engine, logger, globalEnhancer: false, retry: misspelt('tries') });
    const app = await Test.createTestingModule({ imports: [TrunklineModule.forRootAsync({ useFactory })] }).compile();
    opened.push(await app.init());
    expect(unknownOptions()).toEqual([
      'bus options: retry: the option "tries"',
      'TrunklineModule: the option "globalEnhancer"',
      'embedded: the option "datadir"',
    ]);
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
