import { TrunklineError } from '@trunkline/bus/engine';
import { type Admin, type GroupPosition, type TopicPartition, groupPositions } from '@trunkline/kafka-client';
import { type Random, channelFor } from '@trunkline/kernel';

/** The records of a partition below the offset `before`. */
export interface Deletion extends TopicPartition {
  readonly before: number;
}

/** By topic and then by group: the group's positions. */
type Positions = ReadonlyMap<string, ReadonlyMap<string, readonly GroupPosition[]>>;

/** Finds the groups that read a topic, so that no record is deleted before all of them have read it. */
export class TopicReaders {
  /** The lookup that has not requested any offsets yet. The deletions of all queues add their topics to it. */
  #next: { readonly topics: Map<string, TopicPartition[]>; readonly positions: Promise<Positions> } | undefined;
  #lastLookup: Promise<unknown> = Promise.resolve();
  /** A group that does not exist. Its name is random, so only an ACL for all groups covers it. */
  readonly #probe: string;

  constructor(
    private readonly admin: Admin,
    random: Random,
  ) {
    this.#probe = channelFor(random.uuid(), 'probe');
  }

  /**
   * Lowers the ends of a deletion to the positions of all groups but `ownGroup`, and names the groups that are behind.
   * Rejects unless every group's positions are known.
   */
  async limit(
    ownGroup: string,
    wanted: readonly Deletion[],
  ): Promise<{ readonly ends: Deletion[]; readonly behind: string[] }> {
    const positions = await this.#positionsIn([...new Set(wanted.map(({ topic }) => topic))]);
    const behind = new Set<string>();
    const ends = wanted.map((end) => {
      let { before } = end;
      for (const [group, known] of positions.get(end.topic) ?? []) {
        // Most clients commit in a partition only after they have read from it, so a missing offset means unread.
        const committed = known.find(({ partition }) => partition === end.partition)?.committed ?? 0;
        if (group === ownGroup || committed >= end.before) continue;
        behind.add(group);
        before = Math.min(before, committed);
      }
      return { ...end, before };
    });
    return { ends, behind: [...behind] };
  }

  /** Reads all partitions of the topics, because an offset in any of them makes a group a reader of the others. */
  async #positionsIn(names: readonly string[]): Promise<Positions> {
    if (names.length === 0) return new Map();
    const described = await this.admin.topics.describe(names);
    described.check();
    if (this.#next === undefined) {
      const topics = new Map<string, TopicPartition[]>();
      this.#next = { topics, positions: this.#lastLookup.then(() => this.#lookUp(topics)) };
      this.#lastLookup = this.#next.positions.catch(() => {});
    }
    for (const topic of names)
      this.#next.topics.set(
        topic,
        described.value(topic).partitions.map(({ partition }) => ({ topic, partition })),
      );
    return await this.#next.positions;
  }

  async #lookUp(topics: ReadonlyMap<string, readonly TopicPartition[]>): Promise<Positions> {
    const listed = await this.admin.groups.list().finally(() => (this.#next = undefined));
    const partitions = [...topics.values()].flat();
    // A listing omits the groups that ACLs hide, without an error. The probe's error shows that some may be hidden.
    const groups = [{ groupId: this.#probe, type: 'classic' }, ...listed];
    const positions = new Map<string, Map<string, GroupPosition[]>>();
    for (const [groupId, { value = [], error }] of await groupPositions(this.admin, groups, partitions)) {
      if (groupId === this.#probe && error?.is('GROUP_AUTHORIZATION_FAILED') === true)
        throw new TrunklineError('ENGINE_REFUSED', `${error.code}: Describe on all groups ("*") is denied`);
      if (error !== undefined && !error.is('GROUP_ID_NOT_FOUND')) throw error;
      for (const [topic, own] of Map.groupBy(value, (position) => position.topic))
        positions.getOrInsert(topic, new Map()).set(groupId, own);
    }
    return positions;
  }
}
