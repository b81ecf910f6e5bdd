import type { Logger } from '@trunkline/kernel';
import { HEADER } from '../../../core/messages/headers.js';
import { positionOf } from '../../../core/messages/log-position.js';
import { isBusId } from '../../../core/messages/message-ids.js';
import { DeliveredMessage, type Message } from '../../../core/messages/message.js';
import { fnv1a } from '../../../engine-kit/fnv1a.js';

const RECENT_IDS_MAX = 1_000;

/** Reports to a message's consumer whether it is skipped as a duplicate. `hasOwnKey` means that the application identified it. */
export function reportDuplicateCheck(message: Message, isDuplicate: boolean, hasOwnKey = false): void {
  if (message instanceof DeliveredMessage) message.original.duplicateCheck = { isDuplicate, hasOwnKey };
}

/** Counts the duplicates that one consumer skips, and warns once if they only share the id of a message they derive from. */
export class SkippedDuplicates {
  count = 0;
  #hasWarned = false;
  /** The hashes of recent payloads, by id. */
  readonly #recent = new Map<string, number>();

  constructor(
    private readonly logger: Logger,
    private readonly consumer: { readonly name: string; readonly spec: { readonly channel: string } },
  ) {}

  /** Call it when a message has succeeded. `kindName` is the kind that its handler is for. */
  record(message: DeliveredMessage, kindName: string): void {
    if (message.duplicateCheck === undefined) return;
    const { isDuplicate, hasOwnKey } = message.duplicateCheck;
    if (isDuplicate) this.count += 1;
    if (this.#hasWarned || hasOwnKey) return;
    const type = this.#inheritedType(message, kindName);
    if (type === undefined || !isDuplicate) return;
    this.#hasWarned = true;
    this.#recent.clear();
    const cause = `its ce_id was copied from a message of ${JSON.stringify(type.slice(0, 250))}`;
    this.logger.warn(
      `${this.consumer.name}: skipped ${positionOf(message)} as a duplicate, but ${cause}, so it may be a different message; ` +
        'make its producer replace or remove ce_id, or set idempotent.key',
    );
  }

  /** The contract that a bus generated the message's id for, if that is evidently another one. */
  #inheritedType(message: DeliveredMessage, kindName: string): string | undefined {
    const type = message.header(HEADER.ceType);
    if (!type || type === this.consumer.spec.channel || type === kindName) return undefined;
    if (!isBusId(message.id) || message.header(HEADER.dedupeId) !== undefined) return undefined;
    // A kind does not name its topic, so only a second payload under one id shows that the id was copied.
    return type !== message.header(HEADER.eventKind) || this.#hadOtherPayload(message) ? type : undefined;
  }

  #hadOtherPayload({ id, raw }: Message): boolean {
    const [earlier, hash] = [this.#recent.get(id), raw === null ? 0 : fnv1a(raw)];
    this.#recent.set(id, hash);
    if (this.#recent.size > RECENT_IDS_MAX) this.#recent.delete(this.#recent.keys().next().value!);
    return earlier !== undefined && earlier !== hash;
  }
}
