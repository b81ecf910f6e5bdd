import { JOB_LIMITS } from '../limits.js';
import type { Counters, JobTable } from '../table/job-table.js';
import type { Packing } from '../table/packable-map.js';
import { Details, FREE } from '../table/rows.js';
import { EntryReader, EntryWriter, InvalidJournal } from './entry-bytes.js';

/*
 * An entry is: VERSION, its flags, the counters, any number of items, and END. An item is JOB with an offset and the
 * whole image of that job, REMOVED with an offset, or one of those in `side-items.ts`. After END come the
 * offset and `baseKey` of each of its jobs that has one.
 *
 * The changes of one flush are atomic. They may take several entries, and apply only once the last has been read.
 */
export const VERSION = 1;
/** Stored journals may have this in place of `VERSION`. The layout is the same. */
export const OFFLOADED_VERSION = 2;
export const FLAG = { isFirst: 1, isLast: 2 } as const;
export const ITEM = {
  end: 0,
  job: 1,
  removed: 2,
  failedRetention: 3,
  tenantDefaults: 4,
  tenant: 5,
  set: 6,
  checkpoint: 7,
  output: 8,
  outputRemoved: 9,
  discards: 10,
  outputRange: 11,
} as const;

/** Which optional parts an image has. */
const PART = {
  details: 1,
  restarted: 2,
  lease: 4,
  notes: 8,
  resultBytes: 16,
  resultHandle: 32,
  owners: 64,
  purged: 128,
} as const;

export const COUNTER_NAMES = [
  'nextOffset',
  'sequence',
  'lastToken',
  'keepFinishedMs',
  'keepFinishedCount',
  'higherPicks',
  'lastLowerPriority',
  'touched',
  'purgedToken',
] as const satisfies readonly (keyof Counters)[];

/** JSON, so a reader skips the fields that it does not know. */
interface Notes extends Pick<Details, 'progress' | 'error' | 'failedAttempts' | 'expired' | 'stack' | 'letter'> {
  minLeaseMs: number | undefined;
  maxAttempts: number | undefined;
  expiresAtMs: number | undefined;
  /** The lease of the run that it has replaced, and waits for. */
  replacedToken: number | undefined;
  /** The job has no details. Its image has empty ones, because only they can carry the three fields above. */
  isBare: true | undefined;
}

const NO_DETAILS = new Details();

/** Writes everything but the offset. */
export function writeImage(writer: EntryWriter, table: JobTable, slot: number): void {
  const { rows, ids, kinds, tenants, sets, expiries } = table;
  writer.number(rows.state[slot]!);
  writer.number(rows.priority[slot]!);
  // The handle is usually the offset itself, which then takes one byte.
  writer.number(rows.payloadOf(slot) === rows.offset[slot] ? 0 : rows.payloadOf(slot) + 2);
  writer.number(rows.order[slot]!);
  writer.number(rows.rank[slot]!);
  writer.number(rows.enqueuedAtMs[slot]!);
  writer.number(rows.dueAtMs[slot]!);
  writer.number(rows.key[slot]!);
  writer.number(rows.bytes[slot]!);
  writer.bytes(kinds.bytesOf(rows.kind[slot]!));
  const id = ids.get(slot);
  if (id === undefined) writer.number(0);
  else writer.bytes(id);
  const details = rows.details.peek(slot);
  const owners = rows.tenant[slot] === 0 && rows.set[slot] === 0 ? 0 : PART.owners;
  const maxAttempts = rows.maxAttempts[slot] || undefined;
  const expiresAtMs = expiries.of(slot);
  const replacedToken = table.replacements.tokenOf(slot);
  if ((details ?? maxAttempts ?? expiresAtMs ?? replacedToken) === undefined) writer.number(owners);
  else writeDetails(writer, details ?? NO_DETAILS, owners, maxAttempts, expiresAtMs, replacedToken);
  if (owners === 0) return;
  writer.bytes(tenants.at(rows.tenant[slot]!).bytes);
  writer.bytes(sets.names.bytesOf(rows.set[slot]!));
}

/** The numbers with which an image starts. */
const numbers = new Float64Array(9);

/** Fills a slot that has no names, id or details, and adds it to no index. */
export function readImage(reader: EntryReader, table: JobTable, slot: number): void {
  const { rows, ids, kinds } = table;
  reader.numbers(numbers);
  const state = numbers[0]!;
  const priority = numbers[1]!;
  if (!(state < FREE && priority >= 0 && priority <= JOB_LIMITS.priorityLevels)) {
    throw new InvalidJournal(`the journal has a job with the state ${state} and the priority ${priority}`);
  }
  rows.state[slot] = state;
  rows.priority[slot] = priority;
  rows.setPayload(slot, numbers[2] === 0 ? rows.offset[slot]! : numbers[2]! - 2);
  rows.order[slot] = numbers[3]!;
  rows.rank[slot] = numbers[4]!;
  rows.enqueuedAtMs[slot] = numbers[5]!;
  rows.bytes[slot] = numbers[8]!;
  const kind = kinds.acquire(reader.text());
  rows.setOptional(slot, numbers[6]!, numbers[7]!, kind);
  const idLength = reader.number();
  if (idLength > 0) ids.load(slot, reader.entry, reader.skip(idLength), idLength);
  const parts = reader.number();
  table.expiries.set(slot, undefined);
  table.replacements.set(slot, undefined);
  if ((parts & PART.details) !== 0) {
    const details = new Details();
    const notes = readDetails(reader, parts, details, slot);
    if (notes?.maxAttempts !== undefined) rows.maxAttempts[slot] = notes.maxAttempts;
    table.expiries.set(slot, notes?.expiresAtMs);
    table.replacements.set(slot, notes?.replacedToken);
    if (notes?.isBare !== true) rows.details.add(slot, details);
  }
  if ((parts & PART.owners) === 0) rows.setOwners(slot, 0, 0);
  else rows.setOwners(slot, table.tenants.acquire(reader.text()).number, table.sets.names.acquire(reader.text()));
}

const packer = new EntryWriter();
const DETAILS_PACKING: Packing<Details> = {
  pack(details) {
    writeDetails(packer, details, 0);
    return packer.take();
  },
  unpack(bytes, slot) {
    const reader = new EntryReader(bytes);
    const details = new Details();
    readDetails(reader, reader.number(), details, slot);
    return details;
  },
};

/** Keeps a job's details in the journal's format until they are next changed. Leases, also expired ones, prevent that. */
export function packDetails({ rows }: JobTable, slot: number): void {
  const details = rows.details.ifUnpacked(slot);
  if ((details?.lease ?? details?.expired) === undefined) rows.details.pack(slot, DETAILS_PACKING);
}

function writeDetails(
  writer: EntryWriter,
  details: Details,
  owners: number,
  maxAttempts?: number,
  expiresAtMs?: number,
  replacedToken?: number,
): void {
  const { lease, progress, error, failedAttempts, result, expired, stack, letter } = details;
  const minLeaseMs = details.minLeaseMs || undefined;
  const hasNotes =
    (progress ?? error ?? failedAttempts ?? expired ?? minLeaseMs ?? maxAttempts ?? expiresAtMs ?? replacedToken) !==
    undefined;
  const resultPart = result === undefined ? 0 : typeof result === 'number' ? PART.resultHandle : PART.resultBytes;
  const parts = (details.isRestarted ? PART.restarted : 0) | (lease ? PART.lease : 0) | (hasNotes ? PART.notes : 0);
  writer.number(PART.details | parts | resultPart | owners | (lease?.isPurged === true ? PART.purged : 0));
  writer.number(details.starts);
  writer.number(details.retries);
  writer.number(details.failureCount);
  writer.number(details.firstFailedMs);
  writer.number(details.crashes);
  writer.number(details.startedAtMs);
  writer.number(details.finishedAtMs);
  writer.number(details.availableAtMs);
  if (lease !== undefined) {
    writer.number(lease.token);
    writer.text(lease.worker);
    writer.number(lease.claim);
    writer.number(lease.leaseMs);
  }
  if (hasNotes) {
    const isBare = details === NO_DETAILS || undefined;
    const notes: Notes = {
      progress,
      error,
      failedAttempts,
      expired,
      minLeaseMs,
      stack,
      letter,
      maxAttempts,
      expiresAtMs,
      replacedToken,
      isBare,
    };
    writer.text(JSON.stringify(notes));
  }
  if (typeof result === 'number') writer.number(result);
  else if (result !== undefined) writer.bytes(result);
}

function readDetails(reader: EntryReader, parts: number, details: Details, slot: number): Notes | undefined {
  details.isRestarted = (parts & PART.restarted) !== 0;
  details.starts = reader.number();
  details.retries = reader.number();
  details.failureCount = reader.number();
  details.firstFailedMs = reader.number();
  details.crashes = reader.number();
  details.startedAtMs = reader.number();
  details.finishedAtMs = reader.number();
  details.availableAtMs = reader.number();
  if ((parts & PART.lease) !== 0) {
    const [token, worker, claim, leaseMs] = [reader.number(), reader.text(), reader.number(), reader.number()];
    details.lease = { slot, token, worker, claim, leaseMs, expiresAtMs: 0, isPurged: (parts & PART.purged) !== 0 };
  }
  const notes = (parts & PART.notes) === 0 ? undefined : readNotes(reader);
  if (notes !== undefined) {
    details.stack = notes.stack;
    details.letter = notes.letter;
    ({ progress: details.progress, error: details.error, failedAttempts: details.failedAttempts } = notes);
    details.minLeaseMs = notes.minLeaseMs ?? 0;
    // JSON has `null` for a lease without a limit.
    details.expired = notes.expired?.map((lease) => ({ ...lease, leaseMs: lease.leaseMs ?? Infinity }));
  }
  if ((parts & PART.resultHandle) !== 0) details.result = reader.number();
  if ((parts & PART.resultBytes) !== 0) details.result = Uint8Array.from(reader.bytes());
  return notes;
}

function readNotes(reader: EntryReader): Notes {
  const text = reader.text();
  try {
    return { ...(JSON.parse(text) as Notes) };
  } catch (cause) {
    throw new InvalidJournal('the journal has progress or errors that are not JSON', { cause });
  }
}
