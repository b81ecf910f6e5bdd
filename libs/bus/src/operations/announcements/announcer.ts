import type { Timer } from '@trunkline/kernel';
import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import type { AnnouncedSettings, Announcement } from '../../core/monitoring/announcement.js';
import type { BusContext } from '../../core/context.js';
import { type Contract, isCall } from '../../core/contracts/contract.js';
import type { BusHealth } from '../../core/monitoring/health.js';
import type { SendPipeline } from '../../pipeline/send/send-pipeline.js';
import type { FlowIds } from '../../pipeline/telemetry/flow-ids.js';
import type { Journal } from '../../pipeline/telemetry/journal.js';
import { reportedText } from '../../pipeline/telemetry/reported-text.js';
import type { TelemetrySettings } from '../../pipeline/telemetry/telemetry-options.js';
import { TelemetryWriter } from '../../pipeline/telemetry/telemetry-writer.js';
import type { KindReporter } from '../../pipeline/telemetry/kind-reporter.js';
import { definedSettings } from './announced-contracts.js';
import { HandlerDescriptions, announcedOutcomes } from './announced-handlers.js';
import { encodeAnnouncement } from './announcement-encoder.js';
import { AnnouncementPacer } from './announcement-pacer.js';

/** The time from a successful start to the first announcement. A process that ends sooner announces nothing. */
const FIRST_DELAY_MS = 500;
const CONTRACTS_INTERVAL_MS = 30_000;
const OUTBOX_WAIT_MIN_MS = 1_000;

interface AnnouncerDependencies extends BusContext {
  readonly telemetry: TelemetrySettings;
  readonly sendPipeline: Pick<SendPipeline, 'metrics'>;
  readonly flowIds: FlowIds;
  readonly journal: Journal | undefined;
  readonly kindReporter: KindReporter;
}

/** The bus that is announced. */
interface AnnouncedBus {
  readonly contracts: readonly Contract[];
  /** Its `lanes` are in the order of the consumers. */
  health(): BusHealth;
}

/** Reports a bus periodically, from its first connection until it closes. Does nothing if announcements are off. */
export class Announcer {
  readonly #writer: TelemetryWriter;
  readonly #handlers: HandlerDescriptions;
  readonly #pacer: AnnouncementPacer;
  #timer: Timer | undefined;
  #startedAtMs: number | undefined;
  #isClosed = false;
  /** The contracts that were last stored, and when they are repeated. */
  #stored = { names: '', repeatAtMs: -Infinity };

  constructor(
    private readonly deps: AnnouncerDependencies,
    private readonly bus: AnnouncedBus,
    private readonly consumers: ReadonlyMap<string, HandlerConsumer>,
  ) {
    this.#writer = new TelemetryWriter(deps, deps.shared.announcements, 'announcements');
    this.#handlers = new HandlerDescriptions(deps.groupService);
    this.#pacer = new AnnouncementPacer(deps.telemetry.announcements?.intervalMs ?? 0);
  }

  /** A bus whose handlers cannot start is announced too, after a full interval. */
  connected(): void {
    this.#startedAtMs = this.deps.clock.nowMs();
    this.#schedule(Infinity);
    this.deps.kindReporter.connected();
  }

  started(): void {
    this.#schedule(FIRST_DELAY_MS);
  }

  /** Sends the last announcement without waiting for it. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.deps.kindReporter.close();
    this.#writer.close(() => [encodeAnnouncement(this.#describe(), undefined, this.#writer.maxRecordBytes)]);
  }

  #schedule(maxDelayMs: number): void {
    const { announcements } = this.deps.telemetry;
    if (announcements === undefined || this.#isClosed) return;
    this.#timer?.cancel();
    this.#timer = this.deps.clock.after(Math.min(maxDelayMs, announcements.intervalMs), () => {
      this.#schedule(Infinity);
      if (this.#writer.isReady) void this.#announce();
    });
  }

  async #announce(): Promise<void> {
    let stored = this.#stored;
    const isStored = await this.#writer.write(() => {
      const nowMs = this.deps.clock.monotonicMs();
      const contracts = [...new Map(this.bus.contracts.map((contract) => [contract.name, contract])).values()];
      const names = contracts.map(({ name }) => name).join();
      const announcement = this.#describe();
      const intervalMs = this.#pacer.next(JSON.stringify([names, { ...announcement, sentAtMs: 0 }]), nowMs);
      if (intervalMs === undefined) return [];
      const isDue = names !== stored.names || nowMs >= stored.repeatAtMs;
      if (isDue) stored = { names, repeatAtMs: nowMs + CONTRACTS_INTERVAL_MS };
      const { record } = this.deps;
      const withRecord = (contract: Contract): Contract =>
        isCall(contract) && record !== undefined ? { record, ...contract } : contract;
      const announced = isDue ? contracts.map(withRecord) : undefined;
      return [encodeAnnouncement({ ...announcement, intervalMs }, announced, this.#writer.maxRecordBytes)];
    });
    // After a failure, the channel may have lost the earlier announcements too.
    this.#stored = isStored ? stored : { ...stored, repeatAtMs: -Infinity };
    if (!isStored) this.#pacer.reset();
  }

  #describe(): Announcement {
    const { service, instance, engine, clock, telemetry, sendPipeline, journal } = this.deps;
    const { runtime } = engine.capabilities;
    const health = this.bus.health();
    const { outboxWaitingMs = 0 } = health;
    const sentAtMs = clock.nowMs();
    const reason = health.status === 'up' || this.#isClosed ? undefined : reasonOf(health);
    return {
      version: 1,
      service,
      instance,
      host: runtime.host,
      pid: runtime.pid,
      engine: engine.name,
      startedAtMs: this.#startedAtMs ?? sentAtMs,
      sentAtMs,
      intervalMs: telemetry.announcements?.intervalMs ?? 0,
      status: this.#isClosed ? 'closed' : health.status,
      ...(reason !== undefined && { reason: reportedText(reason) }),
      settings: this.#settings(),
      handlers: [...this.consumers.values()].map((consumer, at) =>
        this.#handlers.of(consumer, health.lanes[at]!, sentAtMs),
      ),
      sends: sendPipeline.metrics.map(({ kind, channel, outcomes }) => ({
        kind,
        contract: channel,
        outcomes: announcedOutcomes(outcomes),
      })),
      pendingRequests: health.pendingRequests,
      lateReplies: health.lateReplies,
      ...(outboxWaitingMs >= OUTBOX_WAIT_MIN_MS && { outboxWaitingMs: Math.round(outboxWaitingMs) }),
      ...(journal !== undefined && { droppedJournalEntries: journal.dropped }),
    };
  }

  /** The engine's options are never included, because they hold addresses and credentials. */
  #settings(): AnnouncedSettings {
    const { limits, retry, claims, flowIds, telemetry } = this.deps;
    const { concurrency, maxMessageBytes, maxPendingSends, maxPendingRequests } = limits;
    return definedSettings({
      concurrency,
      maxMessageBytes,
      maxPendingSends,
      maxPendingRequests,
      attempts: retry.attempts,
      claims: claims !== undefined,
      flowIds: flowIds.isEnabled,
      journal: telemetry.journal !== undefined,
      journalSampleRate: telemetry.journal?.sampleRate,
    });
  }
}

/**
 * The reason that a process announces during a graceful shutdown. Consoles of every release recognize a shutdown by it, so
 * its wording must not change.
 */
export const DRAINING_TEXT = 'the bus is draining';

function reasonOf({ reason, state, lanes, inbox }: BusHealth): string {
  if (state === 'draining') return DRAINING_TEXT;
  if (reason !== undefined) return reason;
  if (state !== 'running') return `the bus is ${state}`;
  const stuck = lanes.find((handler) => handler.state !== 'running' && handler.state !== 'paused');
  if (stuck !== undefined) return `${stuck.name}: ${stuck.reason ?? stuck.state}`;
  return `the reply inbox: ${inbox?.reason ?? inbox?.state ?? 'not consuming'}`;
}
