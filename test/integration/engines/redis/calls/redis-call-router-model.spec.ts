import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import {
  CALL_LIMITS,
  CallRouter,
  type CallPeer,
  type PeerFrame,
  QueueBudget,
  type RouterFrame,
} from '@trunkline/call-router';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { SeededRandom } from '@trunkline/platform';
import { type RedisServer, describeUnless, startRedis, whyLeftOut } from '@trunkline/test-support';
import { Redis } from 'ioredis';
import { RequestQueue } from '../../../../../libs/call-router/src/request-queue.js';
import { OWN_MESSAGE_BYTES, batchOf } from '../../../../../libs/engine-redis/src/calls/batch.js';
import {
  INLINE_BYTES_MAX,
  type SessionFrame,
  readFrames,
} from '../../../../../libs/engine-redis/src/calls/frame-codec.js';
import { ROUTED, RouterClient } from '../../../../../libs/engine-redis/src/calls/router-client.js';
import { Connection } from '../../../../../libs/engine-redis/src/connection/connection.js';
import { Keys } from '../../../../../libs/engine-redis/src/keys.js';
import { redisSettings } from '../../../../../libs/engine-redis/src/options.js';

const SEEDS = Number(process.env['SEEDS'] ?? 12);
const STEPS = 600;
const NEVER_SILENT_MS = 2 ** 40;
const NO_FRAMES = batchOf([], '');

interface Process {
  readonly id: string;
  readonly session: string;
  readonly peer: CallPeer;
  readonly client: RouterClient;
  /** The requests that it was given or asked about. It keeps them across sessions. */
  readonly held: string[];
}

/** Gives the same frames to `CallRouter` and to the Lua router, and compares what each session receives. */
class Routers {
  nowMs = 1_000_000;
  readonly processes = new Map<string, Process>();
  readonly #model: CallRouter;
  readonly #keys;
  #expected: (readonly [string, RouterFrame])[] = [];
  #published: (readonly [string, Buffer])[] = [];
  /** The session that first sent each request, and the one that the model has last replied to. */
  readonly #firstCallers = new Map<string, string>();
  #repliedTo: { readonly session: string; readonly peer: CallPeer } | undefined;
  #isReplyDirect = false;
  #sessions = 0;
  #tickAtMs = 0;

  constructor(
    readonly call: string,
    private readonly commands: Connection,
    private readonly subscriber: Redis,
    private readonly seen: Set<string>,
  ) {
    this.#keys = new Keys('tl').router(call);
    this.#model = new CallRouter(call, { absentSinceMs: this.nowMs, budget: new QueueBudget() });
    subscriber.removeAllListeners('messageBuffer').on('messageBuffer', (channel: Buffer, message: Buffer) => {
      this.#published.push([channel.toString().slice(this.#keys.channel.length), message]);
    });
  }

  async connect(id: string): Promise<void> {
    const earlier = this.processes.get(id);
    const session = `${id}.${++this.#sessions}`;
    const held = earlier?.held ?? [];
    const send = (frame: RouterFrame) => {
      if (frame.kind === 'reply' && this.#isReplyDirect) return void (this.#repliedTo = { session, peer });
      if (this.processes.get(id)?.session !== session) return;
      this.#expected.push([session, frame]);
      if (frame.kind === 'deliver' || frame.kind === 'probe') held.push(frame.id);
    };
    const peer: CallPeer = { id, owner: '', send };
    const server = { commands: this.commands, isSharded: false };
    const client = new RouterClient(server, this.#keys, id, session, () => this.nowMs);
    this.processes.set(id, { id, session, client, held, peer });
    if (earlier !== undefined) {
      await this.subscriber.unsubscribe(this.#keys.channel + earlier.session);
      this.#model.disconnect(earlier.peer, this.nowMs);
    }
    await this.subscriber.subscribe(this.#keys.channel + session);
    expect(await client.open({ isResumed: earlier !== undefined, isDamaged: false })).toBe(true);
    await this.#compare(`${id} connects`);
    if (earlier !== undefined)
      expect(await earlier.client.route(NEVER_SILENT_MS, true, NO_FRAMES)).toBe(ROUTED.sessionEnded);
  }

  /** Only a script notices it, so the caller then sends `frames`. */
  async kill(id: string, frames: readonly PeerFrame[] = []): Promise<void> {
    const { session, peer } = this.processes.get(id)!;
    this.processes.delete(id);
    await this.subscriber.unsubscribe(this.#keys.channel + session);
    this.#model.disconnect(peer, this.nowMs);
    await this.send(this.processes.get('caller')!, frames);
  }

  async send(from: Process, frames: readonly PeerFrame[], hasCapacity = true, isDirect = false): Promise<void> {
    const { id, session, client } = from;
    if (this.nowMs >= this.#tickAtMs) {
      this.#tickAtMs = this.nowMs + CALL_LIMITS.tickMs;
      this.#model.tick(this.nowMs);
    }
    const sent = frames.map((frame) => this.#applyToModel(from, frame, isDirect));
    const result = await client.route(NEVER_SILENT_MS, hasCapacity, batchOf(sent, id));
    await this.#compare(`${id} sends ${sent.map(describe).join(', ')}`, hasCapacity ? session : undefined);
    expect(result).toBe(this.#model.needsTicks ? ROUTED.needsTicks : ROUTED.applied);
  }

  /** To the model, `published` is a reply that it does not pass on, and a `find` of a caller that has another session. */
  #applyToModel({ session, peer }: Process, frame: PeerFrame, isDirect: boolean): SessionFrame {
    if (frame.kind === 'request' && !this.#firstCallers.has(frame.id)) this.#firstCallers.set(frame.id, session);
    this.#isReplyDirect = isDirect;
    this.#model.receive(peer, frame, this.nowMs);
    if (frame.kind !== 'reply' || !isDirect) return frame;
    const { id } = frame;
    const [caller, current] = [this.#firstCallers.get(id) ?? '', this.#repliedTo];
    this.#repliedTo = undefined;
    if (current !== undefined) this.seen.add(current.session === caller ? 'published' : 'published to another session');
    if (current !== undefined && current.session !== caller)
      this.#model.receive(
        current.peer,
        { kind: 'find', call: this.call, id, remainingMs: CALL_LIMITS.findMs },
        this.nowMs,
      );
    return { kind: 'published', id, caller };
  }

  /** The model has no `caller` frames. Each must name `announced`, and count the deliveries that follow it. */
  async #receive(announced: string | undefined): Promise<(readonly [string, RouterFrame])[]> {
    await this.subscriber.ping();
    const received: (readonly [string, RouterFrame])[] = [];
    const deliveredTo = (session: string) =>
      received.filter(([to, { kind }]) => to === session && kind === 'deliver').length;
    const notices = new Map<string, { session: string; count: number }>();
    for (const [session, published] of this.#published.splice(0)) {
      const { client } = [...this.processes.values()].find((each) => each.session === session)!;
      const isStored = published[0] === 0;
      const message = isStored ? (await client.fetch(published.toString('latin1', 1)))! : published;
      if (isStored) this.seen.add('stored');
      for (const frame of readFrames(this.call, message)) {
        if (frame.kind !== 'caller') received.push([session, frame]);
        else notices.set(session, { session: frame.session, count: frame.count + deliveredTo(session) });
      }
    }
    for (const [session, notice] of notices) {
      expect(notice).toEqual({ session: announced, count: deliveredTo(session) });
      this.seen.add('caller');
    }
    return received;
  }

  /** Only the order of refusals and of probes among the others may differ. */
  async #compare(step: string, announced?: string): Promise<void> {
    const received = await this.#receive(announced);
    const summary = (frames: readonly (readonly [string, RouterFrame])[]) => {
      const lines = frames.toSorted(([a], [b]) => a.localeCompare(b)).map(([to, frame]) => `${to} ${describe(frame)}`);
      return { step, all: lines.toSorted(), ordered: lines.filter((line) => !/ (refused|probe) /.test(line)) };
    };
    expect(summary(received)).toEqual(summary(this.#expected));
    for (const [, frame] of this.#expected) {
      this.seen.add(frame.kind === 'refused' ? frame.reason : frame.kind);
      if (frame.kind === 'deliver' && frame.isBorrowing) this.seen.add('borrowing');
    }
    this.#expected = [];
  }
}

function describe({ kind, ...fields }: SessionFrame | RouterFrame): string {
  const texts = Object.entries(fields).map(([name, value]) => [
    name,
    value instanceof Uint8Array ? fromUtf8(value).replace(/\.+/, (dots) => `(${dots.length} dots)`) : value,
  ]);
  return `${kind} ${JSON.stringify(texts.toSorted(([a], [b]) => String(a).localeCompare(String(b))))}`;
}

async function run(routers: Routers, seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const below = (limit: number) => random.below(limit);
  const pick = <T>(values: readonly T[]): T => values[below(values.length)]!;
  const { call } = routers;
  const ids = ['a', 'b', 'c', 'd'].slice(0, 1 + (seed % 4));
  // With many slots and batches of one kind, most requests take the script's shortcut.
  const isCalm = seed % 3 === 0;
  const sizes = [0, 0, 0, 0, 0, 0, OWN_MESSAGE_BYTES - 32, OWN_MESSAGE_BYTES, 9_000, 20_000];
  const bodyOf = (text: string) => utf8(`${text}${'.'.repeat(below(80) === 0 ? INLINE_BYTES_MAX : pick(sizes))}é`);
  let requests = 0;
  const recentId = () => `é${requests - below(12)}`;
  const takeHeld = ({ held }: Process) => held.splice(below(Math.min(3, held.length)), 1)[0] ?? recentId();

  const frameOf = (from: Process, draw = below(100)): PeerFrame => {
    const remainingMs = pick([40, 300, 1_000, 5_000, 30_000]);
    if (draw < (isCalm ? 30 : 42)) {
      const id = below(isCalm ? 24 : 12) === 0 ? recentId() : `é${++requests}`;
      const key = below(3) === 0 ? utf8(`key ${below(6)}`) : null;
      const parent = below(4) === 0 ? (from.held[0] ?? '') : '';
      return {
        kind: 'request',
        call,
        id,
        key,
        remainingMs,
        parent,
        isResent: below(8) === 0,
        body: bodyOf(`to ${id}`),
      };
    }
    if (draw < 72)
      return {
        kind: 'reply',
        call,
        id: takeHeld(from),
        body: pick([null, utf8(''), bodyOf('result'), bodyOf('other')]),
      };
    if (draw < 83) {
      const state =
        isCalm && below(2) === 0
          ? 'active'
          : pick(['active', 'active', 'active', 'active', 'paused', 'leaving'] as const);
      return {
        kind: 'attach',
        call,
        slots: isCalm ? 4 + below(20) : below(4),
        state,
        running: from.held.slice(0, 2),
        isResumed: below(2) === 0,
      };
    }
    if (draw < (isCalm ? 84 : 87)) return { kind: 'find', call, id: recentId(), remainingMs };
    if (draw < 91) return { kind: 'claim', call, id: below(2) === 0 ? recentId() : (from.held.at(-1) ?? recentId()) };
    if (draw < 94) return { kind: 'cancel', call, id: recentId() };
    if (draw < 97) return { kind: 'decline', call, id: takeHeld(from), hasStarted: below(2) === 0 };
    return { kind: draw < 99 ? 'check' : 'detach', call };
  };

  const framesOf = (from: Process): PeerFrame[] => {
    if (!isCalm) return Array.from({ length: below(4) }, () => frameOf(from));
    const draw = below(100);
    const lengthMax = draw < 30 ? 5 : draw < 72 ? Math.min(4, from.held.length) : 0;
    const frames = Array.from({ length: 1 + below(Math.max(1, lengthMax)) }, () => frameOf(from, draw));
    return below(10) === 0 ? [...frames, frames[0]!] : frames;
  };

  // It never loses its session, so the router is never replaced.
  await routers.connect('caller');
  const caller = routers.processes.get('caller')!;
  for (let step = 0; step < STEPS; step++) {
    routers.nowMs += below(40) === 0 ? below(1_500) : pick([0, 0, 0.5, 3, 20, 60]);
    // A failure keeps the shortcut closed for about a second, so a calm run has periods without any.
    const mayFail = !isCalm || step % 200 >= 150;
    const id = pick([...ids, ...ids, 'caller']);
    const from = routers.processes.get(id);
    if (from === undefined || (from !== caller && below(30) === 0 && mayFail)) await routers.connect(id);
    else if (from !== caller && below(isCalm ? 20 : 60) === 0 && mayFail) await routers.kill(id, [frameOf(caller)]);
    else await routers.send(from, framesOf(from), below(4) > 0, below(3) === 0);
  }
  for (const id of ids) if (routers.processes.has(id)) await routers.kill(id);
  await routers.send(caller, [{ kind: 'detach', call }]);
  routers.nowMs += 60_000;
  await routers.send(caller, []);
  await routers.connect('last');
}

describeUnless(whyLeftOut('redis-server'), 'the router of a call on Redis', () => {
  let server: RedisServer;
  let commands: Connection;
  let subscriber: Redis;
  beforeAll(async () => {
    server = await startRedis('--appendonly', 'no');
    commands = new Connection(redisSettings({ url: server.url }), 'model');
    await commands.open();
    subscriber = new Redis(server.url);
    // The model's estimate of a line's length includes requests that have left it. Redis counts exactly.
    jest.spyOn(RequestQueue.prototype, 'lengthFor').mockImplementation(function (this: RequestQueue, destination) {
      return this.snapshot().find(([each]) => each === destination)?.[1].length ?? 0;
    });
  });
  afterAll(async () => {
    commands.close();
    subscriber.disconnect();
    await server.close();
  });

  it('gives no request to an idle responder that has just crashed', async () => {
    const call = 'crash';
    const routers = new Routers(call, commands, subscriber, new Set());
    await routers.connect('caller');
    for (const id of ['a', 'b']) {
      await routers.connect(id);
      await routers.send(routers.processes.get(id)!, [
        { kind: 'attach', call, slots: 4, state: 'active', running: [], isResumed: false },
      ]);
    }
    routers.nowMs += 10_000;
    await routers.send(routers.processes.get('caller')!, []);
    const request = { kind: 'request', call, key: null, remainingMs: 1_000, parent: '', isResent: false } as const;
    await routers.kill(
      'a',
      ['first', 'second'].map((id) => ({ ...request, id, body: utf8(id) })),
    );
    expect(routers.processes.get('b')!.held).toEqual(['first', 'second']);
  });

  it(
    'sends the same frames as CallRouter, and keeps nothing of finished requests',
    async () => {
      const seen = new Set<string>();
      for (let seed = 1; seed <= SEEDS; seed++) {
        const call = `seed-${seed}`;
        await run(new Routers(call, commands, subscriber, seen), seed);
        const { state, index } = new Keys('tl').router(call);
        const fields = (await commands.client.hkeys(state)).toSorted();
        const members = await commands.client.zrangebylex(index, '-', '+');
        expect({ seed, fields, members }).toEqual({
          seed,
          fields: ['pcaller', 'plast', 'r'],
          members: ['pcaller', 'plast'],
        });
      }
      const kinds = ['abort', 'attached', 'borrowing', 'deliver', 'presence', 'probe', 'reply', 'stored'];
      kinds.push('caller', 'published', 'published to another session');
      expect(seen).toEqual(new Set([...kinds, 'absent', 'lost', 'overloaded', 'returned']));
    },
    SEEDS * 20_000,
  );
});
