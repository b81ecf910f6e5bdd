import { describe, expect, it } from '@jest/globals';
import { AlterClientQuotas } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { AUTHORIZER, acl, createAcls, plainUsers } from './authorization/fixture.js';
import { CALL, callFixture } from './calls-fixture.js';

const { start } = callFixture();
const GROUP = `${CALL}.responders`;
const SECURED = {
  ...AUTHORIZER,
  listeners: 'SASL_PLAINTEXT://127.0.0.1:9092',
  'sasl.enabled.mechanisms': 'PLAIN',
  'listener.name.sasl_plaintext.plain.sasl.jaas.config': plainUsers(['alice', 'bob', 'carol', 'eve']),
  'super.users': 'User:ANONYMOUS',
};
const as = (user: string) => ({ sasl: { mechanism: 'PLAIN', username: user, password: user } as const });

/** Alice and Carol may call, Bob may respond, and Eve may do nothing. */
async function secured(config: Record<string, string> = {}) {
  const broker = await start({ ...SECURED, ...config });
  const callers = ['alice', 'carol'].map((user) => acl(user, 'Topic:Write', CALL));
  await createAcls(broker.test, [...callers, acl('bob', 'Topic:Read', CALL), acl('bob', 'Group:Read', GROUP)]);
  const [alice, bob] = [await broker.up(as('alice'), 'same'), await (await broker.up(as('bob'), 'same')).attach(5)];
  return { ...broker, alice, bob };
}

describe('rights', () => {
  it('delivers a request with the login of its caller', async () => {
    const { alice, bob } = await secured();
    alice.request('a');
    expect((await bob.next('deliver')).owner).toBe('User:alice');
    bob.reply('a');
    expect(await alice.replyText('a')).toBe('reply to a');
  });

  it('is down with a permanent error without any right on the topic, and up once it has one', async () => {
    const { link, test } = await secured();
    const eve = await (await link(as('eve'))).reaches('down ENGINE_REFUSED');
    await createAcls(test, [acl('eve', 'Topic:Write', CALL)]);
    await eve.reaches('up');
  });

  it('lets a responder neither call nor cancel, and a caller not respond', async () => {
    const { alice, bob, test, stats } = await secured();
    alice.request('a');
    await bob.next('deliver');
    bob.send({ kind: 'cancel', call: CALL, id: 'a' });
    bob.request('b');
    expect(await bob.next('denied', 'b')).toMatchObject({
      code: 'ENGINE_REFUSED',
      message: expect.stringContaining('Write'),
    });
    const attach = { kind: 'attach', call: CALL, slots: 1, state: 'active', running: [], isResumed: false } as const;
    alice.send(attach);
    expect((await alice.next('denied', '')).message).toContain('GROUP_AUTHORIZATION_FAILED');
    await createAcls(test, [acl('alice', 'Group:Read', GROUP)]);
    alice.send(attach);
    expect((await until('the second denial', () => alice.all('denied')[1])).message).toContain(
      'TOPIC_AUTHORIZATION_FAILED',
    );
    expect(stats()).toMatchObject({ responders: 1, unanswered: 1 });
  });

  it("keeps a login from finding or cancelling another's request, even with the same link id", async () => {
    const { alice, bob, up } = await secured();
    const carol = await up(as('carol'), 'same');
    alice.request('a');
    await bob.next('deliver');
    carol.send({ kind: 'cancel', call: CALL, id: 'a' });
    carol.send({ kind: 'find', call: CALL, id: 'a', remainingMs: 60_000 });
    await carol.next('refused', 'a');
    bob.reply('a');
    expect(await alice.replyText('a')).toBe('reply to a');
    expect({ aborts: bob.all('abort'), replies: carol.all('reply') }).toEqual({ aborts: [], replies: [] });
  });

  it('treats a link id under another login as another responder', async () => {
    const { alice, test, stats } = await secured();
    await createAcls(test, [acl('alice', 'Group:Read', GROUP), acl('alice', 'Topic:Read', CALL)]);
    await alice.attach(1);
    expect(stats().responders).toBe(2);
  });

  it.each([
    ['Topic:Read', CALL],
    ['Group:Read', GROUP],
  ] as const)('detaches a responder as soon as it loses %s', async (right, name) => {
    const { alice, bob, test } = await secured();
    await createAcls(test, [acl('bob', right, name, { deny: true })]);
    await bob.next('denied', '');
    alice.request('secret');
    expect((await alice.next('refused', 'secret')).reason).toBe('absent');
    expect(bob.all('deliver')).toEqual([]);
  });

  it('denies the next request of a caller that has lost its right', async () => {
    const { alice, test, stats } = await secured();
    await createAcls(test, [acl('alice', 'Topic:Write', CALL, { deny: true })]);
    alice.request('a');
    expect((await alice.next('denied', 'a')).code).toBe('ENGINE_REFUSED');
    expect(stats()).toMatchObject({ unanswered: 0, refusals: { denied: 1 } });
  });
});

describe('logins', () => {
  it('keeps calling while both ends log in again and again', async () => {
    const { alice, bob, test } = await secured({ 'connections.max.reauth.ms': '2000' });
    const endMs = performance.now() + 4_500;
    let count = 0;
    bob.onFrame = (frame) => frame.kind === 'deliver' && bob.reply(frame.id);
    alice.onFrame = () => void (performance.now() < endMs && alice.request(`${++count}`));
    alice.request('0');
    await until('the last reply has arrived', () => performance.now() > endMs && alice.all('reply').length > count);
    expect(new Set([...alice.events, ...bob.events])).toEqual(new Set(['up', 'attached', 'deliver', 'reply']));
    expect(test.broker.metrics.connectionsClosed.get('authentication')).toBeUndefined();
  });

  it('sends nothing to a responder whose login has expired', async () => {
    const { bob, up, clock, stats } = await secured({ 'connections.max.reauth.ms': '600000' });
    clock.skippedMs += 500_000;
    const carol = await up(as('carol'));
    clock.skippedMs += 100_001;
    carol.request('secret');
    await until('the router has the request', () => stats().requests === 1);
    await until('the responder is disconnected', () => bob.events.some((event) => event.startsWith('down')));
    expect(bob.all('deliver')).toEqual([]);
  });
});

describe('quotas', () => {
  it.each([
    ['producer_byte_rate', 'caller'],
    ['consumer_byte_rate', 'responder'],
  ])('delays the %s of a %s, and keeps its connection', async (key, clientId) => {
    const { up, test } = await start({ 'quota.window.num': '2' });
    const entries = [
      { entity: [{ entityType: 'client-id', entityName: clientId }], ops: [{ key, value: 100_000, remove: false }] },
    ];
    await test.send(AlterClientQuotas, 1, { entries, validateOnly: false });
    const [caller, responder] = [
      await up({ clientId: 'caller' }),
      await (await up({ clientId: 'responder' })).attach(1),
    ];
    responder.onFrame = (frame) => frame.kind === 'deliver' && responder.reply(frame.id);
    const startedMs = performance.now();
    caller.request('large', { body: new Uint8Array(250_000) });
    await responder.next('deliver', 'large');
    caller.request('next');
    await caller.next('reply', 'next');
    // The quota allows one second in advance, and the rest takes 1.5 s.
    expect(performance.now() - startedMs).toBeGreaterThan(1_400);
    expect(test.broker.stats().throttles?.[key as 'producer_byte_rate'].requests).toBeGreaterThan(0);
    expect([...caller.events, ...responder.events].filter((event) => event.startsWith('down'))).toEqual([]);
  });
});
