import { type Admin, hasTransactions } from '@trunkline/kafka-client';
import { CliError, UsageError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { escapeControls } from '../core/table.js';
import { formatTransaction, hangingRow, hangingTable, printable, transactionsTable } from './format.js';
import { checkTransactions, openTransactions } from './hanging.js';

const OPEN_STATES = ['Ongoing', 'PrepareCommit', 'PrepareAbort', 'PrepareEpochFence'] as const;

export async function list(session: Session, { open = false }: { readonly open?: boolean }): Promise<void> {
  const admin = await adminOf(session);
  const listed = (await admin.transactions.list({ states: open ? OPEN_STATES : [] })).map(printable);
  session.print.result(listed, () => transactionsTable(listed));
}

export async function describe(session: Session, transactionalId: string): Promise<void> {
  const admin = await adminOf(session);
  const described = printable((await admin.transactions.describe([transactionalId])).value(transactionalId));
  session.print.result(described, () => formatTransaction(described, session.print.isColored));
}

export interface FindHangingOptions {
  readonly topic?: readonly string[];
  /** In milliseconds. */
  readonly olderThan: number;
}

export async function findHanging(session: Session, { topic, olderThan }: FindHangingOptions): Promise<void> {
  const admin = await adminOf(session);
  const names = topic ?? (await admin.topics.list({ includeInternal: true })).map(({ name }) => name);
  const topics = names.length === 0 ? [] : (await admin.topics.describe([...new Set(names)])).values();
  const partitions = topics.flatMap(({ name, partitions: all }) =>
    all.map(({ partition }) => ({ topic: name, partition })),
  );
  const nowMs = Date.now();
  // Producers set timestamps, so one in the future says nothing about the age.
  const isOld = (timeMs = 0): boolean => timeMs > nowMs || nowMs - timeMs >= olderThan;
  const open = (await openTransactions(admin, partitions)).filter(({ lastTimestampMs }) => isOld(lastTimestampMs));
  const hanging = (await checkTransactions(admin, open)).filter(({ isHanging }) => isHanging).map(hangingRow);
  session.print.result(hanging, () => hangingTable(hanging));
}

export interface AbortOptions {
  readonly topic?: string;
  readonly partition?: number;
  readonly startOffset?: number;
}

export async function abort(
  session: Session,
  transactionalId: string | undefined,
  options: AbortOptions,
): Promise<void> {
  const { topic, partition, startOffset } = options;
  if (transactionalId !== undefined && (topic ?? partition ?? startOffset) === undefined) {
    return await abortById(session, transactionalId);
  }
  if (transactionalId !== undefined || topic === undefined || partition === undefined || startOffset === undefined) {
    throw new UsageError('pass either a transactional ID, or all of --topic, --partition and --start-offset');
  }
  await abortHanging(session, { topic, partition, startOffset });
}

async function abortById(session: Session, transactionalId: string): Promise<void> {
  const admin = await adminOf(session);
  const name = escapeControls(transactionalId);
  const { state } = (await admin.transactions.describe([transactionalId])).value(transactionalId);
  if (state !== 'Ongoing') throw new CliError(`${name} has no transaction that can be aborted; its state is ${state}`);
  await session.confirm(`abort the transaction of ${name} and fence its producer`);
  (await admin.transactions.fenceProducers([transactionalId])).check();
  session.print.result({ aborted: { transactionalId } }, () => `aborted: ${name}`);
}

async function abortHanging(
  session: Session,
  { topic, partition, startOffset }: Required<AbortOptions>,
): Promise<void> {
  const admin = await adminOf(session);
  const where = `offset ${startOffset} of ${topic}/${partition}`;
  const open = (await openTransactions(admin, [{ topic, partition }])).filter(
    ({ openSince }) => openSince === startOffset,
  );
  const [found] = await checkTransactions(admin, open);
  if (found === undefined) {
    throw new CliError(
      `no open transaction starts at ${where}; "trunkline transactions find-hanging" shows the offsets`,
    );
  }
  // Its coordinator could still commit the other partitions, which would leave half a transaction visible.
  if (!found.isHanging) {
    const id = escapeControls(found.transactionalId ?? '');
    throw new CliError(
      `the transaction at ${where} is not hanging; to abort all of it, pass its transactional ID ${id}`,
    );
  }
  await session.confirm(`abort the transaction at ${where} and discard its records`);
  await admin.transactions.abort(found);
  session.print.result({ aborted: hangingRow(found) }, () => `aborted: the transaction at ${where}`);
}

async function adminOf(session: Session): Promise<Admin> {
  const { cluster } = await session.client();
  if (await hasTransactions(cluster)) return await session.admin();
  throw new CliError('the brokers do not support transactions; upgrade them');
}
