import { expect, it } from '@jest/globals';
import { Reject, json, queue, topic } from '@trunkline/bus';
import { until } from '@trunkline/test-support';
import type { ClusterSummary, GroupView, ResetPreview } from '../src/cluster/api-types.js';
import { type OperationsFixture, WAIT_MS } from './operations-fixture.js';

/** The tests that need a Kafka-protocol cluster. */
export function resetTests(fixture: OperationsFixture) {
  const groupIs = (name: string, isReady: (group: GroupView) => boolean) => {
    const check = async () => {
      const group = await fixture.api.get<GroupView>(`/cluster/group?name=${name}`);
      if (!isReady(group)) throw new Error(JSON.stringify(group));
      return group;
    };
    return until(`the state of ${name}`, check, WAIT_MS);
  };
  const preview = (group: string, target: string) =>
    fixture.api.get<ResetPreview>(`/cluster/reset-preview?group=${group}&${target}`);
  const reset = (group: string, moves: unknown) => fixture.api.post('/cluster/reset', { group, moves, confirm: true });

  it('describes the brokers', async () => {
    expect(await fixture.api.get<ClusterSummary>('/cluster')).toMatchObject({
      hasBrokers: true,
      brokers: [{ address: expect.stringMatching(/:\d+$/) }],
      underReplicated: 0,
      offline: 0,
    });
  });

  it('resets a group to the previewed offsets, but not while it is active or after it has moved', async () => {
    const { app } = fixture;
    const Audit = topic('audit', json<number>(), { partitions: 1 });
    const seen: number[] = [];
    const subscribe = () => app.subscribe(Audit, (event) => void seen.push(event), { from: 'earliest' });
    const handler = subscribe();
    for (const event of [0, 1, 2]) await app.publish(Audit, event);
    const active = await groupIs(
      'audit.shop',
      ({ partitions, memberCount }) => partitions[0]?.position === 3 && memberCount === 1,
    );
    expect(active.members).toMatchObject([{ partitions: ['audit/0'] }]);
    const { moves, blocker, replayed } = await preview('audit.shop', 'to=offset&value=1');
    expect({ moves, replayed }).toEqual({ moves: [{ topic: 'audit', partition: 0, from: 3, to: 1 }], replayed: 2 });
    expect(blocker).toContain('has active members');
    await expect(reset('audit.shop', moves)).rejects.toMatchObject({ status: 409, message: blocker });

    await handler.close(WAIT_MS);
    await groupIs('audit.shop', ({ memberCount }) => memberCount === 0);
    await expect(reset('audit.shop', [{ ...moves[0], to: 99 }])).rejects.toMatchObject({ status: 409 });
    await expect(reset('audit.shop', [{ ...moves[0], to: -1 }])).rejects.toMatchObject({ status: 400 });
    await reset('audit.shop', moves);
    await expect(reset('audit.shop', moves)).rejects.toMatchObject({
      message: expect.stringContaining('no longer match'),
    });
    expect(await preview('audit.shop', 'to=time&value=1')).toMatchObject({ moves: [{ from: 1, to: 0 }] });
    subscribe();
    await until('the events are replayed', () => seen.length === 5, WAIT_MS);
    expect(seen).toEqual([0, 1, 2, 1, 2]);
  });

  it('resets a share group, but does not skip the jobs of a tracked queue', async () => {
    const { app } = fixture;
    const Exports = queue('exports', json<string>(), { tracked: true, partitions: 1 });
    const worker = app.work(Exports, () => {}, { order: 'none' });
    await app.job(Exports, (await app.enqueue(Exports, 'first')).id).result({ timeoutMs: WAIT_MS });
    await groupIs('exports.workers', ({ type, partitions }) => type === 'share' && partitions[0]?.lag === 0);
    await worker.close(WAIT_MS);
    await app.enqueue(Exports, 'second');
    await groupIs('exports.workers', ({ memberCount }) => memberCount === 0);
    const { moves } = await preview('exports.workers', 'to=latest');
    await expect(reset('exports.workers', moves)).rejects.toMatchObject({
      message: expect.stringContaining('Cancel them'),
    });
    const replay = await preview('exports.workers', 'to=earliest');
    expect(replay.replayed).toBe(1);
    await reset('exports.workers', replay.moves);
    expect(await groupIs('exports.workers', ({ lag }) => lag === 2)).toMatchObject({ partitions: [{ position: 0 }] });
  });
}

/** The tests for every engine. */
export function pausedResetTests(fixture: OperationsFixture): void {
  it('previews the open dead letters of replayed events', async () => {
    const { app, api } = fixture;
    const Fees = topic('fees', json<number>(), { partitions: 1 });
    await app.subscribe(Fees, () => Promise.reject(new Reject('no'))).ready();
    await app.publish(Fees, 1);
    const preview = () => api.get<ResetPreview>('/cluster/reset-preview?group=fees.shop&to=earliest');
    const warnings = await until('it has failed', async () => (await preview()).warnings, WAIT_MS);
    expect(warnings).toEqual([expect.stringContaining('open dead letters (offsets in fees.shop.dead: 0)')]);
    await app.deadLetters('fees.shop').discard(0);
    expect(await preview()).not.toHaveProperty('warnings');
  });

  it('does not make a stopped group wait for a removed handler', async () => {
    const { app, api } = fixture;
    const Members = topic('members', json<number>(), { partitions: 1 });
    const [Joined, Left] = [Members.eventKind('joined', json<number>()), Members.eventKind('left', json<number>())];
    const before = app.subscribe(Left, () => {});
    await app.publish(Left, 1);
    await until('the event is handled', () => before.health().handled === 1, WAIT_MS);
    await before.close(WAIT_MS);
    const preview = () => api.get<ResetPreview>('/cluster/reset-preview?group=members.shop&to=earliest');
    const { moves } = await preview();
    await api.post('/cluster/reset', { group: 'members.shop', moves, confirm: true });
    const after = app.subscribe(Joined, () => {});
    await until('the event is skipped', () => after.health().skippedKinds?.['left'] === 1, WAIT_MS);
  });

  it('resets running subscribers once they are paused', async () => {
    const { app, api } = fixture;
    const Ledger = topic('ledger', json<number>(), { partitions: 1 });
    const group = 'ledger.shop';
    const seen: number[] = [];
    await app.subscribe(Ledger, (event) => void seen.push(event)).ready();
    for (const event of [0, 1]) await app.publish(Ledger, event);
    const preview = () => api.get<ResetPreview>(`/cluster/reset-preview?group=${group}&to=time&value=1`);
    await until('both are committed', async () => (await preview()).moves[0]?.from === 2, WAIT_MS);
    const { moves, blocker } = await preview();
    expect(blocker).toContain('Pause it');
    await expect(api.post('/cluster/reset', { group, moves, confirm: true })).rejects.toMatchObject({ status: 409 });

    await api.post('/cluster/pause', { group });
    expect(await preview()).toEqual({ moves, replayed: 2, skipped: 0, keepsUnfinished: true, isPaused: true });
    await api.post('/cluster/reset', { group, moves, keepsUnfinished: true, confirm: true });
    await api.post('/cluster/resume', { group });
    await until('the events are replayed', () => seen.length === 4, WAIT_MS);
    expect(seen).toEqual([0, 1, 0, 1]);
  });
}
