import { fromUtf8 } from '@trunkline/kernel';
import type { AnnouncedHandler, Announcement } from '../core/monitoring/announcement.js';

/** An instance counts as live until it has missed this many announcements, and for at least `MIN_SILENCE_MS`. */
const SILENT_INTERVALS = 3;
const MIN_SILENCE_MS = 30_000;

/** The instances that have announced a handler, such as those of one kind in one group. */
interface Instances {
  /** When each counts as stopped, unless it announces the handler again. */
  readonly live: Map<string, number>;
  /** When the last of the others stopped. */
  stoppedMs: number;
}

/** The latest announcement of a live instance. */
interface Peer {
  readonly handlers: readonly AnnouncedHandler[];
  /** When it should announce itself again. */
  readonly dueMs: number;
  /** When it counts as stopped otherwise. */
  readonly untilMs: number;
}

/** How long an instance that announces itself at this interval may be silent. */
export function silenceMs(intervalMs: number): number {
  return Math.max(MIN_SILENCE_MS, SILENT_INTERVALS * intervalMs);
}

/**
 * The kinds of event that other instances handle in some groups, according to their announcements. Its time advances
 * only with announcements, including those of this process, so an outage does not make the instances appear stopped.
 */
export class AnnouncedKinds {
  /** By group, and then by kind. The empty kind stands for the topic's own handler. */
  readonly #groups = new Map<string, Map<string, Instances>>();
  /** The handlers of each live instance, for a group that is watched before its next announcement. */
  readonly #peers = new Map<string, Peer>();
  #latestMs = 0;

  constructor(private readonly own: { readonly instance: string; readonly intervalMs: number }) {}

  watch(group: string): void {
    if (this.#groups.has(group)) return;
    this.#groups.set(group, new Map());
    for (const [instance, { handlers, untilMs }] of this.#peers)
      this.#addHandlers(
        instance,
        handlers.filter((handler) => handler.group === group),
        untilMs,
      );
  }

  /** When the last instance with a handler stopped. It is Infinity while one is live, and -Infinity if none is known. */
  handledUntilMs(group: string, kind: string): number {
    const kinds = this.#groups.get(group);
    return Math.max(untilMsOf(kinds?.get(kind)), untilMsOf(kinds?.get('')));
  }

  /** The other live instances that have announced a handler in a group, except those that were due before `sinceMs`. */
  instancesOf(group: string, sinceMs = -Infinity): readonly string[] {
    const peers = [...this.#peers].filter(
      ([, { handlers, dueMs }]) => dueMs >= sinceMs && handlers.some((handler) => handler.group === group),
    );
    return peers.map(([instance]) => instance);
  }

  /** Call when it stops receiving announcements. The live instances would otherwise stay live indefinitely. */
  forgetLive(): void {
    this.#peers.clear();
    for (const kinds of this.#groups.values()) for (const { live } of kinds.values()) live.clear();
  }

  /** Takes the announcements in the order of their channel, and ignores invalid ones. */
  add(record: Uint8Array | null, atMs: number): void {
    const outageMs = Math.max(0, atMs - this.#latestMs - this.own.intervalMs);
    this.#latestMs = Math.max(this.#latestMs, atMs);
    const announcement = parse(record);
    // An announcement replaces the previous one of its instance, unless it was too large to list all handlers.
    const replaced = (announcement?.omitted?.handlers ?? 0) > 0 ? undefined : announcement?.instance;
    for (const kinds of this.#groups.values())
      for (const instances of kinds.values()) this.#expire(instances, outageMs, replaced);
    for (const [instance, { untilMs }] of this.#peers)
      if (instance === replaced || untilMs <= this.#latestMs) this.#peers.delete(instance);
    if (announcement === undefined || announcement.instance === this.own.instance || announcement.status === 'closed')
      return;
    const { instance, handlers, intervalMs } = announcement;
    const untilMs = this.#latestMs + silenceMs(intervalMs);
    this.#peers.set(instance, { handlers, dueMs: atMs + intervalMs, untilMs });
    this.#addHandlers(instance, handlers, untilMs);
  }

  #expire(instances: Instances, outageMs: number, replaced: string | undefined): void {
    for (const [instance, untilMs] of instances.live) {
      if (instance !== replaced && untilMs + outageMs > this.#latestMs) {
        instances.live.set(instance, untilMs + outageMs);
      } else {
        instances.live.delete(instance);
        instances.stoppedMs = this.#latestMs;
      }
    }
  }

  #addHandlers(instance: string, handlers: readonly AnnouncedHandler[], untilMs: number): void {
    for (const { group = '', eventKinds = [''] } of handlers) {
      const kinds = this.#groups.get(group);
      if (kinds === undefined) continue;
      for (const kind of eventKinds) {
        kinds.getOrInsert(kind, { live: new Map(), stoppedMs: -Infinity }).live.set(instance, untilMs);
      }
    }
  }
}

function untilMsOf(instances: Instances | undefined): number {
  if (instances === undefined) return -Infinity;
  return instances.live.size > 0 ? Infinity : instances.stoppedMs;
}

function parse(record: Uint8Array | null): Announcement | undefined {
  try {
    const parsed = JSON.parse(fromUtf8(record!)) as Announcement;
    const hasKinds = parsed.handlers.every(({ eventKinds = [] }) => Array.isArray(eventKinds));
    return hasKinds && typeof parsed.instance === 'string' && Number.isFinite(parsed.intervalMs) ? parsed : undefined;
  } catch {
    return undefined;
  }
}
