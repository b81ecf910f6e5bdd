import { expect, it } from '@jest/globals';
import { Reject, json, topic } from '@trunkline/bus';
import { until } from '@trunkline/test-support';
import type { GroupSummary, Listing, TopicDetails, TopicSummary } from '../src/cluster/api-types.js';
import type { DeadLetterCount, DeadLetterDetails } from '../src/dead-letters/api-types.js';
import { type OperationsFixture, WAIT_MS } from './operations-fixture.js';

const confirm = true;

export function deadLetterTests(fixture: OperationsFixture) {
  redriveTests(fixture);
  lagTests(fixture);
}

function subscribe(fixture: OperationsFixture, name: string, handler: (event: string) => void) {
  const contract = topic(name, json<string>(), { partitions: 1 });
  const registered = fixture.app.subscribe(contract, handler, { from: 'earliest' });
  return { registered, group: `${name}.shop`, publish: (event: string) => fixture.app.publish(contract, event) };
}

function redriveTests(fixture: OperationsFixture) {
  it('groups dead letters by error, and redrives only those that the dry run showed', async () => {
    const { api } = fixture;
    let isFixed = false;
    const handled: string[] = [];
    const { group, publish } = subscribe(fixture, 'orders', (event) => {
      if (!isFixed) throw new Reject(event === 'broken' ? 'invalid address' : `no stock for ${event}`);
      handled.push(event);
    });
    for (const event of ['item 1', 'broken', 'item 22']) await publish(event);
    const { errors } = await fixture.openLetters(group, 3);
    expect(errors).toMatchObject([
      { text: 'no stock for item 22', count: 2, code: 'REJECTED' },
      { text: 'invalid address', count: 1 },
    ]);
    const details = await api.get<DeadLetterDetails>(`/dead-letters/letter?group=${group}&offset=1`);
    expect(details).toMatchObject({ status: 'open', message: { preview: '"broken"' }, origin: { channel: 'orders' } });
    expect(details.error.stack).toContain('dead-letter-tests');
    expect((await fixture.scan({ group, q: 'BROKEN' })).letters).toMatchObject([{ message: { offset: 1 } }]);

    const dryRun = await fixture.scan({ group, error: errors[0]!.id });
    expect(dryRun).toMatchObject({ redrivable: 2, destinations: ['orders'] });
    await publish('item 333');
    await fixture.openLetters(group, 4);
    isFixed = true;
    const clicks = [1, 2].map(() =>
      api.post<{ redriven: number }>('/dead-letters/redrive', { ...dryRun.selection, confirm }),
    );
    expect((await Promise.all(clicks)).map(({ redriven }) => redriven).sort((a, b) => a - b)).toEqual([0, 2]);
    await until('the redriven events are handled', () => handled.length >= 2, WAIT_MS);
    await publish('last');
    await until('the last event is handled', () => handled.includes('last'), WAIT_MS);
    expect(handled).toEqual(['item 1', 'item 22', 'last']);

    const { selection } = await fixture.scan({ group, q: 'broken' });
    // The offsets of a channel that was created again hold newer dead letters than the selection's.
    const older = { ...selection, newestAtMs: selection.newestAtMs - 1 };
    expect(await api.post('/dead-letters/discard', { ...older, confirm })).toEqual({ discarded: 0 });
    expect(await api.post('/dead-letters/discard', { ...selection, confirm })).toEqual({ discarded: 1 });
    const { letters } = await fixture.scan({ group, resolved: '1' });
    expect(letters.map(({ status }) => status)).toEqual(['open', 'redriven', 'discarded', 'redriven']);
    const counts = await api.get<DeadLetterCount[]>('/dead-letters');
    const newestAtMs = letters[0]!.message.timestampMs;
    expect(counts).toContainEqual({ group, open: 1, total: 4, isEstimate: false, newestAtMs });
  });

  it('skips a dead letter that keeps failing, unless the redrive is forced', async () => {
    const { group, publish } = subscribe(fixture, 'refunds', () => {
      throw new Reject('always');
    });
    await publish('refund');
    const redrive = async (force: boolean) => {
      const { selection } = await fixture.openLetters(group, 1);
      return await fixture.api.post('/dead-letters/redrive', { ...selection, force, confirm });
    };
    for (let round = 0; round < 3; round++) expect(await redrive(false)).toMatchObject({ redriven: 1, skipped: 0 });
    expect(await fixture.openLetters(group, 1)).toMatchObject({ redrivable: 0, overLimit: 1 });
    expect(await redrive(false)).toMatchObject({ redriven: 0, skipped: 1, letters: [{ outcome: 'quarantined' }] });
    expect(await redrive(true)).toMatchObject({ redriven: 1, skipped: 0 });
  });
}

function lagTests(fixture: OperationsFixture) {
  it('shows the lag of a group, and hides internal topics unless asked', async () => {
    const { api } = fixture;
    const { group, publish, registered } = subscribe(fixture, 'invoices', () => {});
    await publish('read');
    const listed = async () => (await api.get<Listing<GroupSummary>>(`/cluster/groups?q=${group}`)).items[0]!;
    const hasRead = async () => (await api.get<TopicDetails>('/cluster/topic?name=invoices')).groups[0]?.lag === 0;
    await until('the event is committed', async () => (await hasRead()) && (await listed()).memberCount === 1, WAIT_MS);
    await registered.close(WAIT_MS);
    await publish('unread');
    await publish('unread');
    await until('the group lags', async () => (await listed()).lag === 2, WAIT_MS);
    expect(await listed()).toMatchObject({ name: group, memberCount: 0, state: 'Empty' });
    const names = async (query: string) => (await api.get<Listing<TopicSummary>>(`/cluster/topics?${query}`)).items;
    expect(await names('q=invoices')).toMatchObject([{ name: 'invoices', messages: 3, groups: 1, offline: 0 }]);
    expect((await names('q=orders&internal=1')).map(({ name }) => name)).toContain('orders.shop.dead');
    expect((await names('q=orders')).map(({ name }) => name)).toEqual(['orders']);
  });
}
