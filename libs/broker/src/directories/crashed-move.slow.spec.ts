import { describe, expect, it } from '@jest/globals';
import { SimDisk, SimRandom, startTestBroker, type TestBroker, until } from '@trunkline/test-support';
import { type SendRequest, createTopic, heldBy, moveTo, produce, valuesOf } from '../../test/requests.js';

const config = { 'log.dirs': '/data/a,/data/b', 'log.segment.bytes': '1048576' };

/** The progress of the move, according to the marker files. */
async function marksOf(disk: SimDisk): Promise<string> {
  const marks = ['/data/a/t-0', '/data/b/t-0'].map(async (dir) => {
    const names = await disk.list(dir).catch(() => ['missing']);
    return names.filter((name) => /replica|missing/.test(name)).join() || 'whole';
  });
  return (await Promise.all(marks)).join(' ');
}

describe('a power cut while a replica moves', () => {
  it('loses no acknowledged record, and the move completes', async () => {
    const found = new Set<string>();
    for (let seed = 1; seed <= 8; seed++) {
      const disk = new SimDisk({ seed });
      const random = new SimRandom(seed);
      let broker: TestBroker = await startTestBroker({ disk: disk.process(), dataDir: '/data/a', config });
      const send: SendRequest = (api, version, body) => broker.send(api, version, body);
      await createTopic(send, 't', 1);
      const acknowledged: string[] = [];
      const write = async (value: string): Promise<void> => {
        if ((await produce(send, 't', 0, value)) === 'NONE') acknowledged.push(value.slice(0, 8));
      };
      for (let count = 0; count < 4; count++) await write(`${count}`.padEnd(400_000, 'x'));
      disk.powerFailsAt = disk.acts + random.below(80);
      const moving = moveTo(send, '/data/b', 't', [0]).catch(() => []);
      let isOver = false;
      const writing = (async () => {
        for (let count = 0; !isOver; count++) await write(`new ${count}`).catch(() => (isOver = true));
      })();
      await until('the power fails', () => disk.acts > disk.powerFailsAt);
      disk.crash();
      isOver = true;
      found.add(await marksOf(disk));
      await Promise.all([moving, broker.stop().catch(() => {}), writing]);
      broker = await startTestBroker({ disk: disk.process(), dataDir: '/data/a', config });
      const { a = '', b = '' } = await heldBy(send);
      const kept = (await valuesOf(send, 't', 0)).map((value) => value.slice(0, 8));
      expect([seed, kept.slice(0, acknowledged.length)]).toEqual([seed, acknowledged]);
      if (a !== '' && b !== '') await until('the move completes', async () => (await heldBy(send))['a'] === '');
      expect((await valuesOf(send, 't', 0)).length).toBe(kept.length);
      await broker.stop();
    }
    expect(found.size).toBeGreaterThan(2); // Proves that the crashes hit different steps.
  });
});
