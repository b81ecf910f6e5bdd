import { type Decoded, type OffsetForLeaderEpoch, errorCode } from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import { FetchError } from '../fetch-error.js';
import type { FetchEvent, MoveReason } from './fetch-event.js';
import type { FetchDependencies } from './fetch-dependencies.js';
import type { FetcherSettings } from '../fetcher-options.js';
import type { FetchActions } from './leader-fetches.js';
import type { PartitionState } from './partition-state.js';

/** Positions to validate with one leader. */
export interface Validation {
  readonly nodeId: number;
  readonly positions: readonly {
    readonly state: PartitionState;
    readonly positionVersion: number;
    readonly leaderEpoch: number;
  }[];
}

/** A partition whose log start and end offsets are needed. */
export interface BoundsLookup {
  readonly state: PartitionState;
  readonly positionVersion: number;
}

export interface LogBounds {
  readonly startOffset: number;
  /** The end of what the reader's isolation level allows it to see. */
  readonly endOffset: number;
}

export type EpochEnd = Pick<
  Decoded<(typeof OffsetForLeaderEpoch)['response']>['topics'][number]['partitions'][number],
  'errorCode' | 'leaderEpoch' | 'endOffset'
>;

interface ValidatorWork {
  readonly validations: readonly Validation[];
  readonly lookups: readonly BoundsLookup[];
  readonly leaderless: readonly string[];
}

/** Validates positions with new leaders (KIP-320) and resets those that are no longer in the log. */
export class OffsetValidator {
  constructor(
    private readonly settings: FetcherSettings,
    private readonly dependencies: FetchDependencies,
    private readonly emit: (event: FetchEvent) => void,
  ) {}

  work(
    nowMs: number,
    topics: ReadonlyMap<string, ReadonlyMap<number, PartitionState>>,
    actions: FetchActions,
  ): ValidatorWork {
    const validations = new Map<number, Validation['positions'][number][]>();
    const lookups: BoundsLookup[] = [];
    const leaderless: string[] = [];
    for (const [topic, states] of topics) {
      let isLeaderless = false;
      for (const state of states.values()) {
        if (state.phase === 'stopped' || state.hasRequestInFlight) continue;
        if (state.phase === 'fetching' && state.leader >= 0) continue;
        if (state.notBeforeMs > nowMs) {
          actions.wakeAt(state.notBeforeMs);
        } else if (state.leader < 0) {
          isLeaderless = true;
          this.#leaderless(state, nowMs);
          actions.wakeAt(state.notBeforeMs);
        } else this.#request(state, validations, lookups);
      }
      if (isLeaderless) leaderless.push(topic);
    }
    return {
      validations: [...validations].map(([nodeId, positions]) => ({ nodeId, positions })),
      lookups,
      leaderless,
    };
  }

  /** After a leader epoch change, the position must be validated unless it was read in that epoch. */
  newEpoch(state: PartitionState): void {
    if (state.phase !== 'fetching' && state.phase !== 'validating') return;
    const { offsetEpoch, leaderEpoch } = state;
    const isValid = offsetEpoch < 0 || leaderEpoch < 0 || offsetEpoch === leaderEpoch;
    state.phase = isValid ? 'fetching' : 'validating';
    if (isValid) return;
    state.hasRequestInFlight = false;
    state.fetch = undefined;
    state.positionVersion += 1;
  }

  /** Handles a validation result. `end` is where the position's epoch ends according to the leader. */
  validated(position: Validation['positions'][number], end: EpochEnd | KafkaError, nowMs: number): void {
    const { state, positionVersion } = position;
    if (state.positionVersion !== positionVersion || state.phase !== 'validating') return;
    state.hasRequestInFlight = false;
    if (end instanceof KafkaError) {
      // The broker cannot validate positions, so the position is assumed to be valid.
      if (end.is('UNSUPPORTED_BROKER', 'UNSUPPORTED_VERSION')) state.phase = 'fetching';
      else this.#failed(state, end, nowMs);
      return;
    }
    if (end.errorCode !== 0) {
      this.#failed(state, KafkaError.ofCode(end.errorCode, nameOf(state))!, nowMs);
      return;
    }
    const endOffset = Number(end.endOffset);
    const isKnown = endOffset >= 0 && end.leaderEpoch >= 0;
    if (isKnown && endOffset >= Math.max(state.offset, state.knownUntil)) {
      state.phase = 'fetching';
    } else this.#truncated(state, isKnown ? endOffset : undefined, end.leaderEpoch, nowMs);
  }

  /** Schedules a lookup of the log bounds for a position that is out of range. */
  lookUpBounds(state: PartitionState, nowMs: number): void {
    state.phase = 'resetting';
    state.hasRequestInFlight = false;
    state.failures += 1;
    // The first lookup is immediate. Back off if the broker keeps rejecting a position that is within its bounds.
    state.notBeforeMs = state.failures === 1 ? 0 : nowMs + this.dependencies.delayMs(state.failures);
  }

  /** Handles the log bounds reported by the leader. */
  onBounds({ state, positionVersion }: BoundsLookup, bounds: LogBounds | KafkaError, nowMs: number): void {
    if (state.positionVersion !== positionVersion || state.phase !== 'resetting') return;
    state.hasRequestInFlight = false;
    if (bounds instanceof KafkaError) {
      this.#failed(state, bounds, nowMs);
      return;
    }
    const { startOffset, endOffset } = bounds;
    const { offset, target } = state;
    if (target === 'earliest') this.#reset(state, startOffset, 're-created');
    else if (offset >= startOffset && offset <= endOffset) state.phase = 'fetching';
    else if (this.settings.reset !== 'none') {
      this.#reset(state, this.settings.reset === 'earliest' ? startOffset : endOffset, 'out-of-range');
    } else {
      const { topic, partition } = state;
      const location = { topic, partition, position: offset, logStartOffset: startOffset, logEndOffset: endOffset };
      const detail = `offset ${offset} is out of range: the log starts at ${startOffset} and ends before ${endOffset}`;
      const advice = `seek to ${offset < startOffset ? startOffset : endOffset}, or set a reset policy`;
      this.stop(state, new FetchError('OFFSET_OUT_OF_RANGE', location, detail, { advice }));
    }
  }

  /** The topic was re-created. The old position is meaningless, and every record in the new topic is unread. */
  topicRecreated(state: PartitionState): void {
    const { topic, partition, offset: position } = state;
    state.positionVersion += 1;
    state.offsetEpoch = -1;
    state.preferred = -1;
    state.fetch = undefined;
    state.notBeforeMs = 0;
    state.hasRequestInFlight = false;
    if (state.phase === 'stopped') return;
    if (this.settings.reset === 'none') {
      const detail = `the topic was deleted and re-created, and offset ${position} belongs to the deleted one`;
      const location = { topic, partition, position, nextOffset: 0 };
      this.stop(
        state,
        new FetchError('UNKNOWN_TOPIC_ID', location, detail, { advice: 'seek to 0 to read the new one' }),
      );
      return;
    }
    state.phase = 'resetting';
    state.target = 'earliest';
  }

  move(state: PartitionState, offset: number, offsetEpoch: number): void {
    state.positionVersion += 1;
    state.offset = offset;
    state.offsetEpoch = offsetEpoch;
    state.knownUntil = 0;
    state.fetch = undefined;
    state.failures = 0;
    state.notBeforeMs = 0;
    state.lastError = undefined;
    state.reportedCode = undefined;
    state.hasResponse = false;
    state.target = undefined;
    state.hasRequestInFlight = false;
    const isValid = offsetEpoch < 0 || state.leaderEpoch < 0 || offsetEpoch === state.leaderEpoch;
    state.phase = isValid ? 'fetching' : 'validating';
  }

  /** Records a transient error and delays the next attempt. */
  backOff(state: PartitionState, error: KafkaError, nowMs: number): void {
    if (state.lastError === undefined) state.failingSinceMs = nowMs;
    state.failures += 1;
    state.lastError = error;
    state.notBeforeMs = nowMs + this.dependencies.delayMs(state.failures);
  }

  /**
   * Handles an error that is not about the position, such as a missing right or a failed login. It is reported once, and
   * the partition is retried, because an operator can remove the cause.
   */
  rejected(state: PartitionState, error: KafkaError, nowMs: number): void {
    const isNew = state.reportedCode !== error.code;
    state.reportedCode = error.code;
    this.backOff(state, error, nowMs);
    if (isNew) this.emit({ kind: 'failed', state, positionVersion: state.positionVersion, error });
  }

  stop(state: PartitionState, error: KafkaError): void {
    state.phase = 'stopped';
    state.lastError = error;
    state.fetch = undefined;
    this.emit({ kind: 'failed', state, positionVersion: state.positionVersion, error });
  }

  #request(
    state: PartitionState,
    validations: Map<number, Validation['positions'][number][]>,
    lookups: BoundsLookup[],
  ): void {
    state.hasRequestInFlight = true;
    const { positionVersion, leader, leaderEpoch } = state;
    if (state.phase === 'resetting') {
      lookups.push({ state, positionVersion });
      return;
    }
    validations.getOrInsert(leader, []).push({ state, positionVersion, leaderEpoch });
  }

  #leaderless(state: PartitionState, nowMs: number): void {
    const error = KafkaError.ofCode(
      errorCode('LEADER_NOT_AVAILABLE'),
      nameOf(state),
      'the partition has no known leader',
    )!;
    this.backOff(state, error, nowMs);
  }

  #failed(state: PartitionState, error: KafkaError, nowMs: number): void {
    if (!error.retriable || error.is('TOPIC_AUTHORIZATION_FAILED')) {
      this.rejected(state, error, nowMs);
      return;
    }
    this.backOff(state, error, nowMs);
    this.emit({ kind: 'invalidateLeader', state });
  }

  #truncated(state: PartitionState, divergentOffset: number | undefined, epoch: number, nowMs: number): void {
    const { topic, partition, offset: position } = state;
    if (this.settings.reset !== 'none') {
      if (divergentOffset === undefined) this.lookUpBounds(state, nowMs);
      else this.#reset(state, Math.min(divergentOffset, position), 'truncated', epoch);
      return;
    }
    const where = divergentOffset === undefined ? 'at an unknown offset' : `at ${divergentOffset}`;
    const location = { topic, partition, position, ...(divergentOffset !== undefined && { divergentOffset }) };
    const detail = `the log was truncated ${where}, below position ${position}; the records read from there on were lost`;
    const advice =
      divergentOffset === undefined
        ? 'seek to a valid offset'
        : `seek to ${divergentOffset} to read the records that replaced them`;
    this.stop(state, new FetchError('LOG_TRUNCATED', location, detail, { advice }));
  }

  #reset(state: PartitionState, to: number, reason: MoveReason, epoch = -1): void {
    const { offset: from, failures } = state;
    this.move(state, to, epoch);
    state.failures = failures; // Only a successful fetch resets the failure count.
    this.emit({ kind: 'moved', state, positionVersion: state.positionVersion, from, to, reason });
  }
}

function nameOf({ topic, partition }: PartitionState): string {
  return `topic ${topic}/${partition}`;
}
