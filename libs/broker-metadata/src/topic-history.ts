import type { Uuid } from '@trunkline/kernel';
import type { MetadataRecord } from './records.js';

const TOPIC_IDS_MAX = 100_000;

/**
 * The ids of all topics that the metadata log has ever created, deleted ones included. The history is incomplete once
 * the state was loaded from a snapshot, which omits deleted topics.
 */
export class TopicHistory {
  #created: Set<Uuid> | undefined = new Set();

  replay(records: readonly MetadataRecord[]): void {
    if (this.#created === undefined) return;
    for (const record of records) if (record.kind === 'topic') this.#created.add(record.topicId);
    if (this.#created.size > TOPIC_IDS_MAX) this.markIncomplete();
  }

  markIncomplete(): void {
    this.#created = undefined;
  }

  /** True only if the history is complete and does not contain the topic. */
  wasNeverCreated(topicId: Uuid): boolean {
    return this.#created?.has(topicId) === false;
  }
}
