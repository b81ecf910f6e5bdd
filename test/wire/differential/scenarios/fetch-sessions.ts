import { Fetch } from '@trunkline/kafka-protocol';
import { type FetchOptions, batch, fetchBody, fill } from '../batches.js';
import type { Conversation } from '../conversation.js';
import { type Scenario, everyVersion, scenarios } from '../scenario.js';
import { NO_TOPIC, type Topic, createTopic } from '../topics.js';

/** A consumer with one fetch session. It fetches without waiting and records every response. */
class Session {
  id = 0;
  epoch = 0;

  private constructor(
    private readonly conversation: Conversation,
    readonly client: Awaited<ReturnType<Conversation['connect']>>,
    private readonly version: number,
  ) {}

  static async of(conversation: Conversation, version = 12): Promise<Session> {
    return new Session(conversation, await conversation.connect(), version);
  }

  async fetch(label: string, topics: readonly Topic[], options: FetchOptions = {}, forgotten: readonly Topic[] = []) {
    const body = {
      ...fetchBody(topics, { sessionId: this.id, sessionEpoch: this.epoch, ...options }),
      forgottenTopicsData: forgotten.map(({ name, id }) => ({ topic: name, topicId: id, partitions: [0] })),
    };
    const response = await this.conversation.send(this.client, label, Fetch, this.version, body);
    if (response?.errorCode !== 0) return;
    this.id = response.sessionId;
    this.epoch += 1;
  }
}

async function topicOf(conversation: Conversation, session: Session, base: string): Promise<Topic> {
  const topic = await createTopic(conversation, session.client, `session-${base}`);
  await fill(session.client, topic, [batch(['a', 'b'])]);
  return topic;
}

const EDGES = scenarios('fetch session', {
  'an unknown id': async (conversation) => {
    const session = await Session.of(conversation);
    const topic = await topicOf(conversation, session, 'id');
    await session.fetch('unknown', [topic], { sessionId: 12_345, sessionEpoch: 1 });
    await session.fetch('unknown, to close it', [topic], { sessionId: 12_345, sessionEpoch: -1 });
    await session.fetch('unknown, to open one', [topic], { sessionId: 12_345, sessionEpoch: 0 });
  },
  'a wrong epoch': async (conversation) => {
    const session = await Session.of(conversation);
    const topic = await topicOf(conversation, session, 'epoch');
    await session.fetch('opens', [topic]);
    await session.fetch('too new', [], { sessionEpoch: 7 });
    await session.fetch('right', []);
    await session.fetch('again', [], { sessionEpoch: 1 });
    await session.fetch('correct epoch afterwards', []);
  },
  'an epoch without a session id': async (conversation) => {
    const session = await Session.of(conversation);
    const topic = await topicOf(conversation, session, 'no-id');
    await session.fetch('epoch 5 without a session', [topic], { sessionId: 0, sessionEpoch: 5 });
  },
  'partitions are added, updated and forgotten': async (conversation) => {
    const session = await Session.of(conversation);
    const first = await topicOf(conversation, session, 'first');
    const second = await topicOf(conversation, session, 'second');
    await session.fetch('opens', [first], { offset: 2 });
    await session.fetch('second partition added', [second], { offset: 2 });
    await session.fetch('nothing new', []);
    await fill(session.client, first, [batch(['c'])]);
    await session.fetch('new records in the first', []);
    await session.fetch('later offset', [first], { offset: 3 });
    await fill(session.client, second, [batch(['d'])]);
    await session.fetch('without the second', [], {}, [second]);
    await session.fetch('the second again', [second], { offset: 0 });
    await session.fetch('none is left', [], {}, [first, second]);
    await session.fetch('still empty', []);
  },
  'closing a session': async (conversation) => {
    const session = await Session.of(conversation);
    const topic = await topicOf(conversation, session, 'closes');
    await session.fetch('opens', [topic]);
    const { id } = session;
    await session.fetch('closes', [topic], { sessionEpoch: -1 });
    await session.fetch('already closed', [], { sessionId: id, sessionEpoch: 1 });
  },
  'replacing a session': async (conversation) => {
    const session = await Session.of(conversation);
    const topic = await topicOf(conversation, session, 'recreated');
    await session.fetch('opens', [topic]);
    const { id } = session;
    session.epoch = 0;
    await session.fetch('replaces', [topic], { offset: 1 });
    conversation.record('different id', session.id !== id);
    await session.fetch('continues with the new session', []);
    await session.fetch('the old session', [], { sessionId: id, sessionEpoch: 1 });
  },
  'an error is repeated until it is resolved': async (conversation) => {
    const session = await Session.of(conversation);
    const topic = await topicOf(conversation, session, 'error');
    await session.fetch('opens', [topic], { offset: 9 });
    await session.fetch('still', []);
    await session.fetch('fixed', [topic], { offset: 2 });
    await session.fetch('quiet', []);
  },
  'unknown topics in a session, by name': async (conversation) => {
    const session = await Session.of(conversation);
    const topic = await topicOf(conversation, session, 'by-name');
    await session.fetch('opens', [topic, NO_TOPIC], { offset: 2 });
    await session.fetch('still', []);
    await session.fetch('forgotten', [], {}, [NO_TOPIC]);
    await session.fetch('quiet', []);
  },
  'unknown topics in a session, by id': async (conversation) => {
    const session = await Session.of(conversation, 13);
    const topic = await topicOf(conversation, session, 'by-id');
    await session.fetch('opens', [topic, NO_TOPIC], { offset: 2 });
    await session.fetch('still', []);
    await session.fetch('forgotten', [], {}, [NO_TOPIC]);
    await session.fetch('quiet', []);
  },
  'a session that switches from topic names to ids': async (conversation) => {
    const named = await Session.of(conversation, 12);
    const topic = await topicOf(conversation, named, 'change');
    await named.fetch('opens', [topic]);
    const body = fetchBody([topic], { sessionId: named.id, sessionEpoch: 1 });
    await conversation.send(named.client, 'by id', Fetch, 13, body);
  },
  'forgetting a partition that was never in the session': async (conversation) => {
    const session = await Session.of(conversation);
    const topic = await topicOf(conversation, session, 'never');
    await session.fetch('opens', [topic], { offset: 2 });
    await session.fetch('forgets', [], {}, [NO_TOPIC]);
    await session.fetch('next fetch', []);
  },
  'a session used from another connection': async (conversation) => {
    const session = await Session.of(conversation);
    const topic = await topicOf(conversation, session, 'connection');
    await session.fetch('opens', [topic]);
    const body = fetchBody([], { sessionId: session.id, sessionEpoch: 1 });
    await conversation.send(await conversation.connect(), 'elsewhere', Fetch, 12, body);
  },
  'a session’s partitions are served round-robin': async (conversation) => {
    const session = await Session.of(conversation);
    const first = await topicOf(conversation, session, 'turn-a');
    const second = await topicOf(conversation, session, 'turn-b');
    await session.fetch('opens', [first, second], { maxBytes: 1, partitionMaxBytes: 1 });
    await session.fetch('the other', [], { maxBytes: 1 });
    await session.fetch('the first again', [], { maxBytes: 1 });
  },
});

export const FETCH_SESSIONS: readonly Scenario[] = [
  ...everyVersion('fetch session', Fetch, [7, 18], 'returns only changes', async (conversation, version) => {
    const session = await Session.of(conversation, version);
    const topic = await topicOf(conversation, session, `v${version}`);
    await session.fetch('opens', [topic]);
    await session.fetch('the same again', []);
    await session.fetch('later offset', [topic], { offset: 2 });
    await session.fetch('nothing new', []);
    await fill(session.client, topic, [batch(['c'])]);
    await session.fetch('new', []);
  }),
  ...EDGES,
];
