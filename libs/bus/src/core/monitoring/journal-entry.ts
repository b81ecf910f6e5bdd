/** One attempt of a handler. A record of the journal holds a JSON array of entries. A reader must validate them. */
export interface JournalEntry {
  /** The id of the message. */
  readonly id: string;
  /** The id of the message that started its flow; its own if it has no cause. */
  readonly rootId: string;
  readonly channel: string;
  readonly partition: number;
  readonly offset: number;
  readonly service: string;
  /** As in the announcements of the process. */
  readonly instance: string;
  readonly handler: string;
  readonly group?: string;
  /** 1 for the first attempt. */
  readonly attempt: number;
  /** Milliseconds since the epoch. */
  readonly startedAtMs: number;
  readonly durationMs: number;
  readonly outcome: 'succeeded' | 'retried' | 'dead-lettered' | 'failed' | 'cancelled' | 'expired';
  readonly error?: { readonly type: string; readonly message: string };
}
