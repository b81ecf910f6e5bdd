// The rows of docs/changing.md about queues, kinds of job and schedules.
import { describe, expect, it } from '@jest/globals';
import { type Queue, every, json, queue } from '@trunkline/bus';
import { until } from '@trunkline/test-support';
import { type Version, WAIT_MS } from '../../deploys/deployment.js';
import { EXACTLY_ONCE, type Item } from '../../deploys/ledger.js';
import { enqueuing, mixing } from '../../deploys/senders.js';
import { describeDeploys } from '../../deploys/servers.js';

const Mail = queue('mail', json<Item>());
const Letters = queue('letters', json<Item>());
const Media = queue('media', json<Item>());
const Resize = Media.jobKind('resize', json<Item>());
const Scale = Media.jobKind('scale', json<Item>());

const working = (queues: readonly Queue<Item>[], send: NonNullable<Version['send']>): Version => ({
  register: (bus, ledger) => queues.map((each) => bus.work(each, ledger.handler('jobs'))),
  send,
});

describeDeploys((current) => {
  describe.each<[string, Queue<Item>, Queue<Item>, object]>([
    ['queue', Mail, Letters, { missing: [], repeated: [] }], // There is no order between queues.
    ['kind of job', Resize, Scale, EXACTLY_ONCE],
  ])('a %s', (_, First, Second, expected) => {
    const [sendFirst, sendSecond] = [enqueuing(First, 'jobs'), enqueuing(Second, 'jobs')];
    const original = working([First], sendFirst);
    const extended = working([First, Second], mixing(sendFirst, sendSecond));

    it('is added in one deploy, and its jobs wait after a rollback', async () => {
      const system = current();
      await system.deploy(original);
      await system.deploy(extended);
      expect(await system.audit('jobs')).toMatchObject({ ...expected });
      expect(system.warnings).toEqual([]);

      await system.deploy(original);
      const leftover = { id: -1, key: 'leftover' };
      await sendSecond(system.buses()[0]!, leftover, system.ledger);
      await system.runLoad();
      expect(system.ledger.handled('jobs')).not.toContain(leftover.id);
      await system.deploy(extended);
      expect(await system.audit('jobs')).toMatchObject({ ...expected });
    });

    it.each([
      ['removed', extended],
      ['renamed', working([Second], sendSecond)],
    ])('is %s in two deploys, which are rolled back', async (_change, before) => {
      const system = current();
      const draining = working([First, Second], sendFirst);
      for (const version of [before, draining, original, draining]) {
        await system.deploy(version);
        expect(await system.audit('jobs')).toMatchObject({ ...expected });
      }
      await system.deploy({ ...draining, send: before.send! });
      await system.audit('jobs');
      await system.deploy(before);
      expect(await system.audit('jobs')).toMatchObject({ ...expected });
      expect(system.warnings).toEqual([]);
    });
  });

  describe('a schedule', () => {
    const app = working([Mail], enqueuing(Mail, 'jobs'));
    const scheduling = (name: string, times: number[]): Version => ({
      ...app,
      register: (bus, ledger) => {
        app.register!(bus, ledger);
        bus.schedule(name, every(1_000), ({ atMs }) => void times.push(atMs));
      },
    });
    const nextRun = (times: readonly number[], afterMs = Date.now()): Promise<unknown> =>
      until('the schedule has run', () => times.some((atMs) => atMs > afterMs), WAIT_MS);

    it('is added and removed, and makes up for the missed times with one run after a rollback', async () => {
      const system = current();
      const times: number[] = [];
      await system.deploy(app);
      await system.deploy(scheduling('report', times));
      await nextRun(times);
      await system.deploy(app);
      const runs = times.length;
      await until('three times are missed', () => Date.now() > times.at(-1)! + 3_100, WAIT_MS);
      expect(times).toHaveLength(runs);

      const restoredMs = Date.now();
      await system.deploy(scheduling('report', times));
      await nextRun(times);
      expect(times.slice(runs).filter((atMs) => atMs < restoredMs)).toHaveLength(1);
      expect(times).toEqual([...new Set(times)]);
      expect(await system.audit('jobs')).toEqual(EXACTLY_ONCE);
    });

    it.each([
      ['renamed', 'summary', 'shop'],
      ['moved to another service', 'report', 'office'],
    ])('is %s in two deploys without a repeated time, and a rollback adds one late run', async (_, name, service) => {
      const system = current();
      const times: number[] = [];
      await system.deploy(scheduling('report', times));
      await nextRun(times);
      await system.deploy(app);
      await system.deploy(scheduling(name, times), service);
      await nextRun(times);
      await system.deploy(app, service);
      expect(times).toEqual([...new Set(times)]);

      const [runs, restoredMs] = [times.length, Date.now()];
      await system.deploy(scheduling('report', times));
      await nextRun(times);
      expect(times.slice(runs).filter((atMs) => atMs < restoredMs)).toHaveLength(1);
      expect(await system.audit('jobs')).toEqual(EXACTLY_ONCE);
    });
  });
});
