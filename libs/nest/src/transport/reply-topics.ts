import { Reject } from '@trunkline/bus';
import type { BusEngine } from '@trunkline/bus/engine';
import { types } from 'node:util';
import { SHARED_ROLES, baseOf, channelFor, hasReservedSuffix, hasRole, workersGroup } from '@trunkline/kernel';
import { misuse } from '../errors.js';

/** The reply topics of Nest's Kafka client and of `TrunklineClient`. */
const STANDARD = /\.(reply|replies)$/;
/** The names come from headers, so the number that are remembered is limited. */
const ACCEPTED_MAX = 1_000;

/** Decides which topics a request may name for its response, which the server writes with its own rights. */
export class ReplyTopics {
  /** The topics that have passed the default check. */
  readonly #accepted = new Set<string>();

  /** Throws `MISUSE` for an invalid list. */
  constructor(
    private readonly allowed: readonly (string | RegExp)[] | undefined,
    private readonly engine: BusEngine,
    private readonly warn: (text: string) => void,
  ) {
    const isList = Array.isArray(allowed) && allowed.every((each) => typeof each === 'string' || types.isRegExp(each));
    if (allowed !== undefined && !isList) throw misuse('replyTopics must be an array of names and regular expressions');
  }

  /** Rejects with `Reject`, which dead-letters the request, unless a response may go to this topic. */
  async check(topic: string): Promise<void> {
    const isAllowed =
      this.allowed?.some((each) => (typeof each === 'string' ? each === topic : topic.search(each) >= 0)) ??
      (await this.#isAllowedByDefault(topic));
    if (!isAllowed) throw new Reject(`the reply topic ${topic} is not allowed; list it in the server's replyTopics`);
  }

  /** Spring's callers choose any name, so only the channels that are known to serve another purpose are excluded. */
  async #isAllowedByDefault(topic: string): Promise<boolean> {
    if (this.#accepted.has(topic)) return true;
    const isInternal = hasRole(topic, ...SHARED_ROLES, 'dead', 'redriven', 'expired') || hasReservedSuffix(topic);
    if (isInternal || (await this.#isQueue(baseOf(topic, 'high')))) return false;
    if (this.#accepted.size < ACCEPTED_MAX) {
      this.#accepted.add(topic);
      if (!STANDARD.test(topic))
        this.warn(
          `a request names the reply topic ${topic}; set replyTopics to limit where callers can send responses`,
        );
    }
    return true;
  }

  async #isQueue(name: string): Promise<boolean> {
    const { hasChannel, jobs } = this.engine.capabilities;
    // A queue that this process may not see is one that it cannot write to either.
    const exists = (channel: string): Promise<boolean> => hasChannel(channel).catch(falseIfDenied);
    if (!(await exists(name))) return false;
    return (await jobs?.find(name)) !== undefined || (await exists(channelFor(workersGroup(name), 'dead')));
  }
}

function falseIfDenied(reason: unknown): false {
  if (Reflect.get(Object(reason), 'code') === 'ENGINE_REFUSED') return false;
  throw reason;
}
