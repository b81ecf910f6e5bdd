import { GROUP_SEPARATOR } from '../../core/messages/handled-by.js';
import { cachedUtf8 } from './payload-encoder.js';

type HandlesKind = (kind: string) => boolean;

/**
 * The subscriber groups of this service, and the kinds of event that its code handles in each. A group stays after its
 * subscriber has closed, because a process that is shutting down still publishes.
 */
export class OwnGroups {
  readonly #byTopic = new Map<string, Map<string, HandlesKind>>();
  readonly #headers = new Map<string, Uint8Array>();

  /** Replaces what is known about a group. */
  set(topic: string, group: string, handles: HandlesKind): void {
    this.#byTopic.getOrInsert(topic, new Map()).set(group, handles);
  }

  /** Adds one handler to a group. The empty kind stands for the topic's own handler. */
  add(topic: string, group: string, handled: string): void {
    const others = this.#byTopic.get(topic)?.get(group);
    this.set(topic, group, (kind) => handled === '' || handled === kind || others?.(kind) === true);
  }

  /** The value of `tl-handled-by`. Undefined if no group handles the kind. */
  headerFor(topic: string, kind: string): Uint8Array | undefined {
    let names: string | undefined;
    this.#byTopic.get(topic)?.forEach((handles, group) => {
      if (handles(kind)) names = names === undefined ? group : names + GROUP_SEPARATOR + group;
    });
    return names === undefined ? undefined : cachedUtf8(this.#headers, names);
  }
}
