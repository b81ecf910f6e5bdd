import { type Timer, channelFor, utf8 } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import type { ChannelSpec } from '../../core/engine.js';
import { sharedChannels } from '../../core/shared-channels.js';
import type { TelemetrySettings } from './telemetry-options.js';
import { TelemetryWriter, type WriterDependencies } from './telemetry-writer.js';

interface ReporterDependencies extends WriterDependencies, Pick<BusContext, 'groupService'> {
  readonly telemetry: TelemetrySettings;
}

/** This process's member of a group whose topic has kinds. */
export interface ReportedMember {
  readonly group: string;
  /** The empty kind stands for the topic's own handler. */
  readonly kinds: readonly string[];
}

/** The channel in which the instances of one service report their kinds of event. */
export function kindsChannel(groupService: string): ChannelSpec {
  return { ...sharedChannels().announcements, channel: channelFor(groupService, 'kinds') };
}

/**
 * Tells the service's other instances which kinds of event this one handles. A report has only those fields of an
 * announcement that `AnnouncedKinds` reads. It writes nothing if announcements are off, or if no group has kinds.
 *
 * A member is reported from before it joins until it has left, so that its peers never see it as a member without a
 * report.
 * Unlike announcements, reports do not slow down, so that of a crashed instance is overdue before its membership ends.
 */
export class KindReporter {
  readonly #members = new Set<ReportedMember>();
  readonly #writer: TelemetryWriter;
  readonly #intervalMs: number | undefined;
  #isConnected = false;
  #hasChanged = false;
  #timer: Timer | undefined;

  constructor(private readonly deps: ReporterDependencies) {
    this.#intervalMs = deps.telemetry.announcements?.intervalMs;
    this.#writer = new TelemetryWriter(deps, kindsChannel(deps.groupService));
  }

  /** Call again when the member has a further kind. */
  add(member: ReportedMember): void {
    this.#members.add(member);
    this.#changed();
  }

  delete(member: ReportedMember): void {
    if (this.#members.delete(member)) this.#changed();
  }

  connected(): void {
    this.#isConnected = true;
    if (this.#members.size > 0) void this.#report();
  }

  /** Sends the last report without waiting for it. */
  close(): void {
    this.#isConnected = false;
    this.#timer?.cancel();
    this.#writer.close(() => [this.#encode('closed', [])]);
  }

  #changed(): void {
    this.#hasChanged = true;
    this.#schedule(0);
  }

  #schedule(delayMs: number): void {
    if (!this.#isConnected || this.#intervalMs === undefined) return;
    this.#timer?.cancel();
    this.#timer = this.deps.clock.after(delayMs, () => void this.#report());
  }

  async #report(): Promise<void> {
    if (this.#intervalMs === undefined) return;
    if (this.#members.size > 0) this.#schedule(this.#intervalMs);
    if (!this.#writer.isReady) return;
    const isStored = await this.#writer.write(() => {
      this.#hasChanged = false;
      const handlers = [...this.#members].map(({ group, kinds }) => ({ group, eventKinds: kinds }));
      return [this.#encode('up', handlers)];
    });
    if (isStored && this.#hasChanged) this.#schedule(0);
  }

  #encode(status: 'up' | 'closed', handlers: readonly object[]): Uint8Array {
    const intervalMs = this.#intervalMs ?? 0;
    return utf8(JSON.stringify({ version: 1, instance: this.deps.instance, intervalMs, status, handlers }));
  }
}
