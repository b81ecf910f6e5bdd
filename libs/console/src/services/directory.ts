import type { AnnouncedContract, AnnouncedHandler, AnnouncedSend, Announcement } from '@trunkline/bus/engine';
import { parseAnnouncement, readCount } from '@trunkline/bus/internal';
import { asError, sleep } from '@trunkline/kernel';
import { DayHistory } from '../history/day-history.js';
import { AnnouncementReader, type ReaderContext } from './announcement-reader.js';
import type { DirectoryStatus, HandlerState, Rate } from './api-types.js';
import { handlerState, uptimeMs } from './handler-state.js';
import type { OutcomeCounts } from './outcomes.js';
import { ProcessRecord, handlerSeries, sendSeries } from './process-record.js';
import { HISTORY_MS, RateHistory } from './rate-history.js';
import { mergedContract } from './merged-contract.js';

const PROCESSES_MAX = 2_000;
const RETAINED_BYTES_MAX = 32 * 1_048_576;
/** A contract takes a few bytes in a handler's list, but far more in the views that are built from it. */
const BYTES_PER_READ = 256;
/** How long a process is remembered after its last announcement, so that its contracts can still be decoded. */
const RETENTION_MS = 3_600_000;
const READY_TIMEOUT_MS = 2_000;

/** A process and its last announcement. */
export interface KnownProcess {
  readonly announcement: Announcement;
  /** The last contracts that it announced. */
  readonly contracts: readonly AnnouncedContract[];
  /** When it last announced itself, by the console's clock. */
  readonly seenAtMs: number;
}

/** The activity of one process on one contract. */
interface Activity {
  readonly service: string;
  readonly instance: string;
  /** Averaged over the last few announcements. Undefined until there are two. */
  readonly rate: Rate | undefined;
  /** Its key in `ServiceDirectory.history`, which all instances of the service share. */
  readonly series: string;
}

export interface KnownHandler extends Activity {
  readonly handler: AnnouncedHandler;
  readonly state: HandlerState;
  /** The attempts that `rate` is based on, of its own series or of that of one of its kinds. */
  readonly latest: (series: string) => OutcomeCounts;
}

export interface KnownSend extends Activity {
  readonly send: AnnouncedSend;
}

/** The processes on the bus, from their announcements. It starts to read on first use and stops with the console. */
export class ServiceDirectory {
  readonly history = new RateHistory();
  /** Apart from `history`, so that many kinds cannot displace a handler or a call. */
  readonly kindHistory = new RateHistory();
  readonly day = new DayHistory();
  readonly #reader: AnnouncementReader;
  /** By instance, the least recently announced first. */
  readonly #records = new Map<string, ProcessRecord>();
  #retainedBytes = 0;
  #contracts: ReadonlyMap<string, AnnouncedContract> | undefined;
  #ignored: { readonly reason: string; readonly atMs: number } | undefined;
  #ready: Promise<void> | undefined;
  #firstSentAtMs = Infinity;

  constructor(private readonly context: ReaderContext) {
    this.#reader = new AnnouncementReader(context, (value, isLive) => this.#receive(value, isLive));
  }

  /** Resolves once the stored announcements are read, or that has failed or takes too long. See `status`. */
  ready(): Promise<void> {
    const { clock, signal } = this.context;
    return (this.#ready ??= Promise.race([this.#reader.start(), sleep(clock, READY_TIMEOUT_MS, signal)]));
  }

  status(): DirectoryStatus {
    return this.#reader.status();
  }

  /** Why processes and their contracts may be missing. Undefined once the announcements are read, or if there are none. */
  get whyIncomplete(): string | undefined {
    const { state, reason = 'the announcements are still loading' } = this.status();
    return state === 'starting' || state === 'unavailable' ? reason : undefined;
  }

  /** Why an announcement was recently ignored or dropped, if one was. */
  get ignoredReason(): string | undefined {
    const ignored = this.#ignored;
    return ignored !== undefined && this.context.clock.nowMs() - ignored.atMs < HISTORY_MS ? ignored.reason : undefined;
  }

  /** The time from which `history` has data. Infinity if it has none. */
  get historyStartMs(): number {
    return this.#firstSentAtMs;
  }

  /** The processes that have neither closed nor gone silent. */
  processes(): readonly KnownProcess[] {
    return this.#live();
  }

  /** The processes that closed or went silent within the last hour. A closed one has the status `closed`. */
  departed(): readonly KnownProcess[] {
    const live = new Set(this.#live());
    return [...this.#records.values()].filter((record) => !live.has(record));
  }

  /** The latest definition of each contract, including those of departed processes. */
  contracts(): ReadonlyMap<string, AnnouncedContract> {
    this.#prune();
    if (this.#contracts !== undefined) return this.#contracts;
    const all = [...this.#records.values()].flatMap(({ contracts }) => contracts);
    const byName = [...Map.groupBy(all, ({ name }) => name)];
    return (this.#contracts = new Map(byName.map(([name, definitions]) => [name, mergedContract(definitions)])));
  }

  contract(name: string): AnnouncedContract | undefined {
    return this.contracts().get(name);
  }

  /** The handlers of live processes, one entry for each process: all, or those that read `contract`. */
  handlers(contract?: string): readonly KnownHandler[] {
    return this.#live().flatMap((record) => {
      const { service, instance, handlers } = record.announcement;
      const latest = (series: string): OutcomeCounts => record.latest(series);
      const wanted = handlers.filter(({ contracts }) => contract === undefined || contracts.includes(contract));
      return wanted.map((handler) => {
        const series = handlerSeries(service, handler);
        const state = handlerState(handler, uptimeMs(record.announcement));
        return { service, instance, handler, state, series, rate: record.rate(series), latest };
      });
    });
  }

  /** The sends of live processes, one entry for each process: all, or those to `contract`. */
  sends(contract?: string): readonly KnownSend[] {
    return this.#live().flatMap((record) => {
      const { service, instance, sends } = record.announcement;
      const wanted = sends.filter((send) => contract === undefined || send.contract === contract);
      return wanted.map((send) => {
        const series = sendSeries(service, send);
        return { service, instance, send, series, rate: record.rate(series) };
      });
    });
  }

  #live(): readonly ProcessRecord[] {
    this.#prune();
    const nowMs = this.context.clock.nowMs();
    return [...this.#records.values()].filter((each) => each.announcement.status !== 'closed' && !each.isSilent(nowMs));
  }

  #receive(value: Uint8Array, isLive: boolean): void {
    const nowMs = this.context.clock.nowMs();
    let announcement: Announcement;
    try {
      announcement = parseAnnouncement(value);
    } catch (reason) {
      this.#ignored = { reason: `an announcement is invalid: ${asError(reason).message}`, atMs: nowMs };
      return;
    }
    const record = this.#records.get(announcement.instance) ?? new ProcessRecord(announcement);
    if (this.#records.delete(announcement.instance)) this.#retainedBytes -= record.sizeBytes;
    const sizeBytes = value.byteLength + BYTES_PER_READ * readCount(announcement.handlers);
    record.update(announcement, { nowMs, sizeBytes, isLive }, this);
    this.#records.set(announcement.instance, record);
    this.#retainedBytes += record.sizeBytes;
    this.#firstSentAtMs = Math.min(this.#firstSentAtMs, record.seenAtMs);
    if (announcement.contracts !== undefined) this.#contracts = undefined;
    this.#prune();
  }

  #prune(): void {
    void this.#reader.start();
    const nowMs = this.context.clock.nowMs();
    for (const [instance, record] of this.#records) {
      const isFull = this.#records.size > PROCESSES_MAX || this.#retainedBytes > RETAINED_BYTES_MAX;
      if (!isFull && nowMs - record.readAtMs < RETENTION_MS) return;
      if (record.announcement.status !== 'closed' && !record.isSilent(nowMs)) {
        this.#ignored = { reason: 'more processes announce themselves than the console can hold', atMs: nowMs };
      }
      this.#records.delete(instance);
      this.#retainedBytes -= record.sizeBytes;
      this.#contracts = undefined;
    }
  }
}

/** Counts the processes of each service once, although the module and each transport have a bus of their own. */
export function instanceCount(processes: readonly KnownProcess[]): number {
  const keyOf = ({ announcement: { service, instance, host, pid } }: KnownProcess): string =>
    host === undefined || pid === undefined ? instance : JSON.stringify([service, host, pid]);
  return new Set(processes.map(keyOf)).size;
}

/** The sum of the rates that are known. Undefined if none is. */
export function totalRate(activities: readonly { readonly rate: Rate | undefined }[]): Rate | undefined {
  const known = activities.flatMap(({ rate }) => rate ?? []);
  if (known.length === 0) return undefined;
  return {
    perSecond: known.reduce((sum, { perSecond }) => sum + perSecond, 0),
    failedPerSecond: known.reduce((sum, { failedPerSecond }) => sum + failedPerSecond, 0),
  };
}
