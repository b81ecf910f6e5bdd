import { Fetch } from '@trunkline/protocol';
import { type FetchWish, batch, fetchBody, fill } from '../batches.js';
import type { Conversation } from '../conversation.js';
import { type Scenario, everyVersion, scenarios } from '../scenario.js';
import { NO_TOPIC, type Topic, makeTopic } from '../topics.js';

/** A consumer with one fetch session. It fetches without waiting and records every response. */
class Session {
  id = 0;
  epoch = 0;

  private constructor(
    private readonly on: Conversation,
    readonly client: Awaited<ReturnType<Conversation['connect']>>,
    private readonly version: number,
  ) {}

  static async of(on: Conversation, version = 12): Promise<Session> {
    return new Session(on, await on.connect(), version);
  }

  async ask(label: string, topics: readonly Topic[], wish: FetchWish = {}, forgotten: readonly Topic[] = []) {
    const body = {
      ...fetchBody(topics, { sessionId: this.id, sessionEpoch: this.epoch, ...wish }),
      forgottenTopicsData: forgotten.map(({ name, id }) => ({ topic: name, topicId: id, partitions: [0] })),
    };
    const answer = await this.on.ask(this.client, label, Fetch, this.version, body);
    if (answer?.errorCode !== 0) return;
    this.id = answer.sessionId;
    this.epoch += 1;
  }
}

async function topicOf(on: Conversation, session: Session, base: string): Promise<Topic> {
  const topic = await makeTopic(on, session.client, `session-${base}`);
  await fill(session.client, topic, [batch(['a', 'b'])]);
  return topic;
}

const EDGES = scenarios('fetch session', {
  'an unknown id': async (on) => {
    const session = await Session.of(on);
    const topic = await topicOf(on, session, 'id');
    await session.ask('unknown', [topic], { sessionId: 12_345, sessionEpoch: 1 });
    await session.ask('unknown, to close it', [topic], { sessionId: 12_345, sessionEpoch: -1 });
    await session.ask('unknown, to open one', [topic], { sessionId: 12_345, sessionEpoch: 0 });
  },
  'a wrong epoch': async (on) => {
    const session = await Session.of(on);
    const topic = await topicOf(on, session, 'epoch');
    await session.ask('begins', [topic]);
    await session.ask('too new', [], { sessionEpoch: 7 });
    await session.ask('right', []);
    await session.ask('again', [], { sessionEpoch: 1 });
    await session.ask('correct epoch afterwards', []);
  },
  'an epoch without a session id': async (on) => {
    const session = await Session.of(on);
    const topic = await topicOf(on, session, 'no-id');
    await session.ask('epoch 5 without a session', [topic], { sessionId: 0, sessionEpoch: 5 });
  },
  'partitions are added, updated and forgotten': async (on) => {
    const session = await Session.of(on);
    const first = await topicOf(on, session, 'first');
    const second = await topicOf(on, session, 'second');
    await session.ask('begins', [first], { offset: 2 });
    await session.ask('second partition added', [second], { offset: 2 });
    await session.ask('nothing new', []);
    await fill(session.client, first, [batch(['c'])]);
    await session.ask('new records in the first', []);
    await session.ask('later offset', [first], { offset: 3 });
    await fill(session.client, second, [batch(['d'])]);
    await session.ask('without the second', [], {}, [second]);
    await session.ask('the second again', [second], { offset: 0 });
    await session.ask('none is left', [], {}, [first, second]);
    await session.ask('still empty', []);
  },
  'closing a session': async (on) => {
    const session = await Session.of(on);
    const topic = await topicOf(on, session, 'ends');
    await session.ask('begins', [topic]);
    const { id } = session;
    await session.ask('ends', [topic], { sessionEpoch: -1 });
    await session.ask('already closed', [], { sessionId: id, sessionEpoch: 1 });
  },
  'replacing a session': async (on) => {
    const session = await Session.of(on);
    const topic = await topicOf(on, session, 'anew');
    await session.ask('begins', [topic]);
    const { id } = session;
    session.epoch = 0;
    await session.ask('anew', [topic], { offset: 1 });
    on.keep('different id', session.id !== id);
    await session.ask('continues with the new session', []);
    await session.ask('the old session', [], { sessionId: id, sessionEpoch: 1 });
  },
  'an error is repeated until it is resolved': async (on) => {
    const session = await Session.of(on);
    const topic = await topicOf(on, session, 'error');
    await session.ask('begins', [topic], { offset: 9 });
    await session.ask('still', []);
    await session.ask('fixed', [topic], { offset: 2 });
    await session.ask('quiet', []);
  },
  'unknown topics in a session, by name': async (on) => {
    const session = await Session.of(on);
    const topic = await topicOf(on, session, 'by-name');
    await session.ask('begins', [topic, NO_TOPIC], { offset: 2 });
    await session.ask('still', []);
    await session.ask('forgotten', [], {}, [NO_TOPIC]);
    await session.ask('quiet', []);
  },
  'unknown topics in a session, by id': async (on) => {
    const session = await Session.of(on, 13);
    const topic = await topicOf(on, session, 'by-id');
    await session.ask('begins', [topic, NO_TOPIC], { offset: 2 });
    await session.ask('still', []);
    await session.ask('forgotten', [], {}, [NO_TOPIC]);
    await session.ask('quiet', []);
  },
  'a session that switches from topic names to ids': async (on) => {
    const named = await Session.of(on, 12);
    const topic = await topicOf(on, named, 'change');
    await named.ask('begins', [topic]);
    const body = fetchBody([topic], { sessionId: named.id, sessionEpoch: 1 });
    await on.ask(named.client, 'by id', Fetch, 13, body);
  },
  'forgetting a partition that was never in the session': async (on) => {
    const session = await Session.of(on);
    const topic = await topicOf(on, session, 'never');
    await session.ask('begins', [topic], { offset: 2 });
    await session.ask('forgets', [], {}, [NO_TOPIC]);
    await session.ask('next fetch', []);
  },
  'a session used from another connection': async (on) => {
    const session = await Session.of(on);
    const topic = await topicOf(on, session, 'connection');
    await session.ask('begins', [topic]);
    const body = fetchBody([], { sessionId: session.id, sessionEpoch: 1 });
    await on.ask(await on.connect(), 'elsewhere', Fetch, 12, body);
  },
  'a session’s partitions are served round-robin': async (on) => {
    const session = await Session.of(on);
    const first = await topicOf(on, session, 'turn-a');
    const second = await topicOf(on, session, 'turn-b');
    await session.ask('begins', [first, second], { maxBytes: 1, partitionMaxBytes: 1 });
    await session.ask('the other', [], { maxBytes: 1 });
    await session.ask('the first again', [], { maxBytes: 1 });
  },
});

export const FETCH_SESSIONS: readonly Scenario[] = [
  ...everyVersion('returns only changes', Fetch, [7, 18], 'answers what changed', async (on, version) => {
    const session = await Session.of(on, version);
    const topic = await topicOf(on, session, `v${version}`);
    await session.ask('begins', [topic]);
    await session.ask('the same again', []);
    await session.ask('later offset', [topic], { offset: 2 });
    await session.ask('nothing new', []);
    await fill(session.client, topic, [batch(['c'])]);
    await session.ask('new', []);
  }),
  ...EDGES,
];
