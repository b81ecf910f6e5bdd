// The CLI and the console's API show no payload that the job store has dropped, and no dead letter that is closed.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type Bus, Reject, cron, queue, text, topic } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import type { FlowEvent } from '../../../../libs/console/src/flow/api-types.js';
import type { SearchEvent, TailEvent } from '../../../../libs/console/src/messages/api-types.js';
import { type TestConsole, startBus, startTestConsole } from '../../../../libs/console/test/console-client.js';

const WAIT_MS = 30_000;
const LATER = { delayMs: 3_600_000 };
const DEAD = 'pages.workers.dead';
const Pages = queue('pages', text(), { tracked: true });
const Bulk = queue('bulk', text(), { tracked: true });
const Indexed = topic('indexed', text(), { partitions: 1 });

async function startBroker() {
  const broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
  return { url: broker.bootstrap, close: () => broker.close() };
}

let server: Awaited<ReturnType<typeof startBroker>>;
let app: Bus;
let api: TestConsole;
const cli = new TestCli(() => server.url);

const events = <T>(path: string) => Array.fromAsync(api.events<T>(path));
const search = async (query: string) =>
  (await events<SearchEvent>(`/messages/search?${query}`)).flatMap(({ matches }) => matches);
const previews = async (query: string) => (await search(query)).map(({ preview }) => preview);
const reaches = (id: string, state: string) =>
  until(`${id} is ${state}`, async () => (await app.job(Pages, id).status())?.state === state, WAIT_MS);

/** Everything that must be hidden contains `secret`. */
function useServer(isBroker: boolean): void {
  beforeAll(async () => {
    server = await (isBroker ? startBroker() : startRedis());
    const connect = () => (isBroker ? kafka({ brokers: [server.url] }) : redis({ url: server.url }));
    app = await startBus(connect(), { service: 'api', journal: true, announcements: { intervalMs: 200 } });
    await app.onJobFailed(Pages, () => {}).ready();
    await app.enqueue(Pages, 'secret expired', { id: 'expired', expiresAt: new Date(Date.now() + 50), delayMs: 40 });
    await app.enqueue(Pages, 'later', { id: 'later', ...LATER });
    const schedules = app.schedules(Pages);
    for (const payload of ['secret schedule', 'yearly'])
      await schedules.set('s', { recurrence: cron('0 0 1 1 *'), payload });
    await schedules.set('deleted', { recurrence: cron('0 0 1 1 *'), payload: 'secret deleted schedule' });
    await schedules.delete('deleted');
    const expiredMs = Date.now() + 60;
    await until('the job has expired', () => Date.now() > expiredMs);
    app.work(Pages, async (page) => {
      if (page.includes('bad')) throw new Reject(`cannot read ${page}`);
      await app.publish(Indexed, 'indexed');
    });
    const headers = { note: 'secret header' };
    await app.enqueue(Pages, 'secret done', { id: 'done', headers });
    await app.enqueue(Pages, 'secret bad', { id: 'removed', headers });
    await app.jobSet(Pages, 'set').seal({ queue: Pages, payload: 'secret final', id: 'final' });
    await Promise.all([reaches('removed', 'failed'), reaches('final', 'completed')]);
    await app.enqueue(Pages, 'open bad', { id: 'open' });
    await Promise.all([reaches('done', 'completed'), reaches('open', 'failed'), reaches('expired', 'failed')]);
    for (const id of ['removed', 'expired']) await app.job(Pages, id).remove();
    api = await startTestConsole({ engine: connect() });
  }, 2 * WAIT_MS);
  afterAll(async () => {
    await api?.close();
    await app?.close();
    await server?.close();
  }, WAIT_MS);
}

function theCli(): void {
  it.each(['consume', 'tail'])('%s says why a payload is missing', async (command) => {
    const [jobs, letters] = [
      await cli.output(command, 'pages', '--headers'),
      await cli.output(command, DEAD, '--headers'),
    ];
    expect(jobs + letters + (await cli.output(command, 'pages.workers.expired'))).not.toContain('secret');
    for (const shown of ['keepPayloads', 'later', 'yearly', 'open bad']) expect(jobs).toContain(shown);
    expect(letters).toMatch(/hidden: this dead letter.*cannot read open bad/s);
    expect((await cli.json(command, DEAD))[0]).toMatchObject({ value: null, headers: [], hidden: expect.any(String) });
    const { stdout, stderr } = await cli.run([command, 'pages', '--value-only']);
    expect([stdout, stderr]).toEqual(['later\nyearly\nopen bad\n', expect.stringContaining('keepPayloads')]);
  });

  it('exports the stored bytes', async () => {
    expect(await cli.output('consume', 'pages', '--export')).toContain('secret done');
    expect(await cli.output('consume', DEAD, '--export')).toContain('secret bad');
  });

  it('follows a queue without waiting for a batch, and ends at its limit', async () => {
    const output = await cli.output('consume', 'pages', '--follow', '--limit', '2');
    expect(output).toMatch(/^[^\n]*hidden[^\n]*\n[^\n]*later\n$/);
  });

  it('shows a closed dead letter without its content', async () => {
    const output = await cli.output('dead', 'show', 'pages.workers', '--all');
    expect(output).not.toContain('secret');
    expect(output).toMatch(/REJECTED.*discarded.*hidden: this dead letter.*open bad/s);
  });
}

function theConsole(): void {
  it('lists hidden messages with the reason, and does not find them by their content', async () => {
    const listed = await search('');
    const views = listed.map(({ channel, partition, offset }) =>
      api.get(`/messages/record?channel=${channel}&partition=${partition}&offset=${offset}`),
    );
    expect(JSON.stringify([listed, await Promise.all(views)])).not.toContain('secret');
    expect(await previews('channel=pages&id=done')).toEqual([expect.stringContaining('keepPayloads')]);
    expect([await previews('text=secret'), await previews('header=note')]).toEqual([[], []]);
    expect(await previews('text=bad')).toEqual(['open bad', 'open bad']);
    expect(await api.get('/queues/pages/job-message?id=done')).toEqual({ isInQueue: false });
  });

  it('keeps the shape of a flow', async () => {
    const flowOf = async (id: string) => {
      const [job] = await search(`channel=pages&id=${id}`);
      return (await events<FlowEvent>(`/flow?id=${job!.id}`)).at(-1)!.nodes;
    };
    const attemptsOf = async (id: string) => (await flowOf(id))[0]!.steps.filter(({ type }) => type === 'attempt');
    await until('the journal is written', async () => (await attemptsOf('open')).length > 0, WAIT_MS);
    expect(await attemptsOf('open')).toMatchObject([{ error: { message: expect.stringContaining('open bad') } }]);
    const [done, removed] = [await flowOf('done'), await flowOf('removed')];
    expect(JSON.stringify([done, removed])).not.toContain('secret');
    expect(done).toMatchObject([
      { channel: 'pages', source: 'api', job: { id: 'done' } },
      { channel: 'indexed', depth: 1 },
    ]);
    expect(removed[0]!.steps.map(({ type }) => type)).toEqual(['sent', 'attempt', 'dead-letter', 'discard']);
  });

  it('shows a closed dead letter without its content', async () => {
    const scan = (await events('/dead-letters/scan?group=pages.workers&resolved=true')).at(-1);
    const letter = await api.get('/dead-letters/letter?group=pages.workers&offset=0');
    expect(JSON.stringify([scan, letter])).not.toContain('secret');
    expect(scan).toMatchObject({ matched: 2, open: 1 });
    expect(letter).toMatchObject({ status: 'discarded', message: { headers: [], payload: { format: 'hidden' } } });
  });

  it('follows a queue without the records that the store did not admit', async () => {
    const tail = api.events<TailEvent>('/messages/tail?channel=pages&text=live');
    await tail.next();
    await app.enqueue(Pages, 'live secret', { id: 'later' });
    await app.enqueue(Pages, 'live', LATER);
    const { value } = await tail.next();
    await tail.return(undefined);
    expect(value).toMatchObject({ messages: [{ preview: 'live' }] });
  });

  it(
    'finds each kept payload once among many hidden ones',
    async () => {
      const isKept = (at: number) => at % 100 === 0;
      const all = Array.from({ length: 6_000 }, (_, at) => at);
      await Promise.all(all.map((at) => app.enqueue(Bulk, `page ${at}`, isKept(at) ? LATER : {})));
      await app.jobs(Bulk).purge({ state: 'waiting' });
      const kept = all.filter(isKept).map((at) => `page ${at}`);
      expect(await Array.fromAsync(app.history(Bulk), ({ payload }) => payload)).toEqual(kept);
      const first = await events<SearchEvent>('/messages/search?channel=bulk&text=page');
      const rest = await previews(`channel=bulk&text=page&cursor=${first.at(-1)!.cursor}`);
      expect([...first.flatMap(({ matches }) => matches.map(({ preview }) => preview)), ...rest]).toEqual(
        kept.toReversed(),
      );
    },
    WAIT_MS,
  );
}

function tools(isBroker: boolean): void {
  useServer(isBroker);
  describe('the CLI', theCli);
  describe('the console', theConsole);
}

describe('on the broker', () => tools(true));
describeUnless(whyLeftOut('redis-server'), 'on Redis', () => tools(false));
