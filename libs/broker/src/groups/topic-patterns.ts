import { ApiError, type Clock, SerialQueue, SerialQueueFull } from '@trunkline/kernel';
import type { RegexMatches } from '@trunkline/broker-coordinator';
import type { MetadataImage } from '@trunkline/broker-metadata';
import { NamePattern } from '../core/name-pattern.js';

const PENDING_PATTERNS_MAX = 1_000;
/** A cached result weighs one for each of its topics and for each character of its pattern. */
const CACHE_WEIGHT_MAX = 500_000;
const ENTRY_WEIGHT = 50;

/**
 * Evaluates the regular expressions of consumer subscriptions against the cluster's topics, one at a time. A result,
 * also an error, is shared by all members and groups until a topic is created or deleted.
 */
export class TopicPatterns {
  readonly #queue = new SerialQueue('regular expressions', PENDING_PATTERNS_MAX);
  readonly #results = new Map<string, Promise<RegexMatches>>();
  #weight = 0;

  constructor(
    private readonly metadata: { readonly image: MetadataImage },
    private readonly clock: Clock,
  ) {}

  /** Call it when a topic is created or deleted. */
  invalidate(): void {
    this.#results.clear();
    this.#weight = 0;
  }

  /** @throws {ApiError} INVALID_REGULAR_EXPRESSION, or COORDINATOR_NOT_AVAILABLE while too many patterns are waiting. */
  resolve(regex: string): Promise<RegexMatches> {
    const known = this.#results.get(regex);
    if (known !== undefined) return known;
    const result = this.#queue
      .run(() => this.#evaluate(regex))
      .catch((reason: unknown) => {
        if (!(reason instanceof SerialQueueFull)) throw reason;
        this.#results.delete(regex);
        throw new ApiError('COORDINATOR_NOT_AVAILABLE', reason.detail);
      });
    this.#results.set(regex, result);
    this.#charge(ENTRY_WEIGHT + regex.length);
    return result;
  }

  async #evaluate(regex: string): Promise<RegexMatches> {
    const pattern = await NamePattern.compile(regex);
    const { topics, endOffset } = this.metadata.image;
    const names = Array.from(topics, ({ name }) => name);
    const topicNames = await pattern.filter(names, (name) => name, this.clock);
    this.#charge(topicNames.length);
    return { topicNames: topicNames.toSorted(), version: endOffset, evaluatedMs: this.clock.nowMs() };
  }

  #charge(weight: number): void {
    this.#weight += weight;
    if (this.#weight > CACHE_WEIGHT_MAX) this.invalidate();
  }
}
