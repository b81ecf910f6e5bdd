import { HEADER } from '@trunkline/bus';
import { type ChannelRange, type TimeRange, sharedChannels } from '@trunkline/bus/engine';
import { positionOf } from '@trunkline/bus/internal';
import { hasRole } from '@trunkline/kernel';
import type { ConsoleContext } from '../core/context.js';
import { HttpError } from '../core/route.js';
import { anyHeaderIs } from '../messages/matcher.js';
import type { PayloadDecoder } from '../payloads/decoder.js';
import type { UnreadChannel } from '../scan/api-types.js';
import { type ChannelList, listChannels, planScan } from '../scan/channels.js';
import type { ScanOrder, ScanQuery } from '../scan/partition-scan.js';
import { Scan, type ScanBudget, type ScanContext } from '../scan/scan.js';
import type { Matcher } from '../scan/window-reader.js';
import type { FlowEvent } from './api-types.js';
import { attemptsQuery, flowMatcher, idMatcher, markerChannelOf, markersQuery } from './flow-queries.js';
import { type FlowRecord, flowRecord, rangeOfId } from './flow-record.js';
import { buildTree } from './flow-tree.js';
import { hidesDelayedJobs } from './hidden-delays.js';
import type { LinkedStep } from './journal-steps.js';

/** The budget of each of the few scans that a flow needs. */
export const FLOW_BUDGET: ScanBudget = { results: 1_000, messages: 5_000_000, bytes: 2 ** 31, timeMs: 10_000 };

/** Messages are timestamped by different machines, so an effect may seem older than its cause. */
const CLOCK_SKEW_MS = 5_000;
const PROGRESS_INTERVAL_MS = 250;
const MAX_ATTEMPTS = 2_000;
const MAX_UNREAD_LISTED = 50;
const LIMITS = { results: 'result', messages: 'message', bytes: 'byte', time: 'time' } as const;

export interface FlowRequest {
  readonly id: string;
  /** Where and when the message was stored. They only make it faster to find. */
  readonly channel: string | undefined;
  readonly atMs: number | undefined;
  readonly budget: ScanBudget;
}

interface Collector<T> extends ScanQuery<T> {
  /** Receives each match. Returning true ends the scan. */
  readonly found: (item: T) => boolean;
}

interface Pass<T> extends Collector<T> {
  /** What is missing if the scan stops early. Default: that is not reported. */
  readonly subject?: string;
  readonly channels: readonly string[];
  readonly times: TimeRange;
  /** Reads only this range. */
  readonly within?: ChannelRange;
}

type Events = AsyncGenerator<FlowEvent, void, undefined>;

/** Reads the flow of one message: back to its root, and from there forward through every channel. */
export class FlowReader {
  readonly #records = new Map<string, FlowRecord>();
  readonly #linked: LinkedStep[] = [];
  readonly #gaps: string[] = [];
  readonly #unread = new Map<string, UnreadChannel>();
  #phase: FlowEvent['phase'] = 'locating';
  #scanned = 0;
  #rootId: string | undefined;

  constructor(
    private readonly context: ScanContext & Pick<ConsoleContext, 'sharedTopicPrefix'>,
    private readonly decoder: PayloadDecoder,
    private readonly request: FlowRequest,
    private readonly signal: AbortSignal,
  ) {}

  async *run(): Events {
    const channels = await listChannels(this.context.engine);
    yield this.#event();
    yield* this.#findMessage(channels.messages);
    if (this.signal.aborted) return;
    const [start] = this.#records.values();
    if (start === undefined) throw this.#notFound();
    const rootId = (this.#rootId = start.rootId ?? start.id);
    yield* this.#findRoot(channels.messages, rootId, start);
    const sinceMs = Math.min(...[...this.#records.values()].map(({ createdAtMs }) => createdAtMs)) - CLOCK_SKEW_MS;
    const times = { sinceMs: Math.max(0, sinceMs) };
    this.#phase = 'messages';
    const members = this.#collect('oldest', flowMatcher(rootId));
    yield* this.#scan({ ...members, subject: 'effects', channels: channels.messages, times });
    yield* this.#findReplies(channels.messages, times);
    yield* this.#findMarkers(channels, times);
    this.#phase = 'attempts';
    yield* this.#findAttempts(channels, rootId, times);
    if (!this.#hasOriginal(rootId)) {
      this.#gaps.push('The first message of this flow was not found. It may have expired.');
    }
    if (await hidesDelayedJobs(this.context.engine)) {
      this.#gaps.push(
        `On the log-based store of the ${this.context.engine.name} engine, a delayed job appears only once it is due.`,
      );
    }
    this.#phase = 'done';
    yield this.#event();
  }

  async *#findMessage(channels: readonly string[]): Events {
    const { id, channel, atMs } = this.request;
    const pass = this.#collect('newest', idMatcher(id), () => true);
    yield* this.#findAtPosition(id);
    if (this.#records.size === 0 && channel !== undefined && atMs !== undefined) {
      const times = { sinceMs: Math.max(0, atMs - CLOCK_SKEW_MS), untilMs: atMs + CLOCK_SKEW_MS };
      yield* this.#scan({ ...pass, channels: [channel], times });
    }
    if (this.#records.size === 0) yield* this.#scan({ ...pass, subject: 'the message', channels, times: {} });
    const [found] = this.#records.values();
    if (found?.message.kind !== 'reply' || found.rootId !== undefined) return;
    // Only its request says which flow this reply belongs to.
    this.#records.clear();
    const others = channels.filter((name) => !hasRole(name, 'inbox'));
    yield* this.#scan({ ...pass, channels: others, times: { untilMs: found.createdAtMs + CLOCK_SKEW_MS } });
    this.#records.set(positionOf(found.message), found);
  }

  async *#findAtPosition(id: string): Events {
    const within = rangeOfId(id);
    if (within === undefined) return;
    yield* this.#scan({ ...this.#collect('oldest', idMatcher(id)), channels: [within.channel], times: {}, within });
  }

  async *#findRoot(channels: readonly string[], rootId: string, start: FlowRecord): Events {
    if (!this.#hasOriginal(rootId)) yield* this.#findAtPosition(rootId);
    if (this.#hasOriginal(rootId)) return;
    const pass = this.#collect('newest', flowMatcher(rootId), () => this.#hasOriginal(rootId));
    yield* this.#scan({ ...pass, subject: 'causes', channels, times: { untilMs: start.createdAtMs + CLOCK_SKEW_MS } });
  }

  /** A stored reply may have only the id of its request, not the root's. */
  async *#findReplies(channels: readonly string[], times: TimeRange): Events {
    const records = [...this.#records.values()];
    const replies = records.filter(({ message, rootId }) => message.kind === 'reply' && rootId !== undefined);
    const replied = new Set([this.#rootId, ...replies.map(({ message }) => message.id)]);
    const open = records.filter(({ message }) => message.kind === 'request' && !replied.has(message.id));
    const ids = open.flatMap(({ message }) => message.id ?? []);
    const inboxes = channels.filter((channel) => open.some(({ inbox }) => inbox === channel));
    const pass = this.#collect('oldest', anyHeaderIs([HEADER.correlationId], ids));
    yield* this.#scan({ ...pass, subject: 'replies', channels: inboxes, times });
  }

  async *#findMarkers({ internal }: ChannelList, times: TimeRange): Events {
    const letters = [...this.#records.values()].filter(({ message }) => message.kind === 'dead-letter');
    const channels = internal.filter((channel) => letters.some((letter) => markerChannelOf(letter) === channel));
    const found = (step: LinkedStep): boolean => this.#link([step]);
    yield* this.#scan({ ...markersQuery(letters), found, subject: 'redrives and discards', channels, times });
  }

  async *#findAttempts({ internal }: ChannelList, rootId: string, times: TimeRange): Events {
    const { channel } = sharedChannels(this.context.sharedTopicPrefix).journal;
    const channels = internal.filter((name) => name === channel);
    const found = (steps: readonly LinkedStep[]): boolean => this.#link(steps);
    yield* this.#scan({ ...attemptsQuery(rootId), found, subject: 'attempts', channels, times });
    if (this.#linked.length >= MAX_ATTEMPTS) this.#gaps.push(`Only the first ${MAX_ATTEMPTS} attempts are shown.`);
    if (this.#linked.some(({ step }) => step.type === 'attempt')) return;
    this.#gaps.push(
      channels.length > 0
        ? 'The journal has no attempts of this flow. They may not have been sampled, or not been written yet.'
        : 'Attempts are not shown, because no service has the journal turned on.',
    );
  }

  /** Returns true once no more steps fit. */
  #link(steps: readonly LinkedStep[]): boolean {
    return this.#linked.push(...steps.slice(0, MAX_ATTEMPTS - this.#linked.length)) >= MAX_ATTEMPTS;
  }

  /** Adds its matches to the flow, until `isEnough` returns true. */
  #collect(order: ScanOrder, matcher: Matcher, isEnough = (): boolean => false): Collector<FlowRecord> {
    return {
      order,
      matcher,
      keep: (message) => flowRecord(message, this.decoder),
      found: (record) => {
        this.#records.set(positionOf(record.message), record);
        return isEnough();
      },
    };
  }

  async *#scan<T>(pass: Pass<T>): Events {
    const { context, signal } = this;
    const { budget } = this.request;
    if (pass.channels.length === 0 || signal.aborted) return;
    const limited = AbortSignal.any([signal, AbortSignal.timeout(budget.timeMs)]);
    const plan = await planScan(context.engine, pass.channels, pass.times, limited);
    const { within } = pass;
    const ranges =
      within === undefined ? plan.ranges : plan.ranges.some((range) => contains(range, within)) ? [within] : [];
    const scan = new Scan(context, ranges, pass, budget);
    const scannedBefore = this.#scanned;
    let sentMs = context.clock.monotonicMs();
    let isEnough = false;
    for await (const matches of scan.run(signal)) {
      this.#scanned = scannedBefore + scan.progress.scanned;
      isEnough = matches.some((match) => pass.found(match));
      if (isEnough) break;
      if (context.clock.monotonicMs() - sentMs < PROGRESS_INTERVAL_MS) continue;
      yield this.#event();
      sentMs = context.clock.monotonicMs();
    }
    for (const unread of [...plan.unread, ...scan.unread]) this.#unread.set(unread.channel, unread);
    if (isEnough || pass.subject === undefined || scan.stop === undefined || scan.stop === 'complete') return;
    const { reachedMs, remaining } = scan.progress;
    const edge = new Date(reachedMs ?? Number.NaN).toJSON() as string | null;
    const when = edge === null ? '' : ` ${pass.order === 'oldest' ? 'after' : 'before'} ${edge}`;
    const limit = `The scan for ${pass.subject} stopped at its ${LIMITS[scan.stop]} limit`;
    this.#gaps.push(`${limit}; ${remaining.toLocaleString('en')} messages${when} were not read.`);
  }

  /** Whether a record other than a reply was found for this id. */
  #hasOriginal(id: string): boolean {
    return [...this.#records.values()].some((record) => record.id === id && record.message.kind !== 'reply');
  }

  #notFound(): HttpError {
    const unread = [...this.#unread.values()].map(({ channel, reason }) => `Cannot read ${channel}: ${reason}.`);
    const reasons = [...this.#gaps, ...unread.slice(0, 3)];
    const delayed = this.context.engine.capabilities.nativeDelay ? ', or be a delayed job that is not due yet' : '';
    const detail = reasons.join(' ') || `It may have expired${delayed}.`;
    return new HttpError(404, `No message with the id ${this.request.id} was found. ${detail}`);
  }

  #event(): FlowEvent {
    return {
      phase: this.#phase,
      scanned: this.#scanned,
      ...(this.#rootId !== undefined && { rootId: this.#rootId }),
      nodes: buildTree([...this.#records.values()], this.#linked),
      gaps: [...this.#gaps],
      unread: [...this.#unread.values()].slice(0, MAX_UNREAD_LISTED),
    };
  }
}

function contains(outer: ChannelRange, inner: ChannelRange): boolean {
  return outer.partition === inner.partition && outer.start <= inner.start && inner.end <= outer.end;
}
