import type { Admin } from '@trunkline/kafka-client';
import { readJsonFile } from '@trunkline/platform';
import { CliError, UsageError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { type TableView, escapeControls } from '../core/table.js';
import { type Move, type PlannedMove, movesOfPlan, movesTable } from './moves.js';
import { Operation } from './operation.js';
import { type OngoingMove, describePartitions, ongoingMoves } from './partitions.js';
import { planEvacuation } from './placement/planner.js';
import { readClusterState } from './state.js';
import { removeThrottles, throttle } from './throttles.js';

export interface StartOptions extends Partial<Move> {
  readonly file?: string;
  readonly evacuate?: number;
  readonly throttle?: number;
  readonly dryRun?: boolean;
}

export async function start(session: Session, options: StartOptions): Promise<void> {
  const admin = await session.admin();
  const moves = await withOrigins(admin, await requestedMoves(session, options));
  const isStarted = options.dryRun !== true && moves.length > 0;
  if (isStarted) {
    await session.confirm(`move ${moves.length} ${moves.length === 1 ? 'partition' : 'partitions'}`);
    if (options.throttle !== undefined) {
      await throttle(admin, moves, options.throttle);
      session.print.note('run "trunkline reassign finish" afterwards, which removes the throttle');
    }
    (await admin.cluster.alterReassignments(moves)).check();
  }
  session.print.result({ isStarted, partitions: moves }, () => movesTable(moves));
}

export async function list(session: Session): Promise<void> {
  const moves = await ongoingMoves(await session.admin());
  session.print.result(moves, () => ongoingTable(moves));
}

export async function cancel(session: Session, { topic }: { readonly topic?: string }): Promise<void> {
  const admin = await session.admin();
  const moves = (await ongoingMoves(admin)).filter((move) => move.topic === (topic ?? move.topic));
  if (moves.length > 0) {
    await session.confirm(`revert ${moves.length} ${moves.length === 1 ? 'move' : 'moves'}`);
    (await admin.cluster.alterReassignments(moves.map((move) => ({ ...move, replicas: null })))).check();
  }
  session.print.result({ cancelled: moves }, () => ongoingTable(moves));
}

export async function finish(session: Session): Promise<void> {
  const admin = await session.admin();
  const { length } = await ongoingMoves(admin);
  if (length > 0) throw new CliError(`moves are in progress (${length}); see "trunkline reassign list"`);
  await removeThrottles(admin);
  session.print.result({ finished: true }, () => 'no moves are in progress; throttles are removed');
}

async function requestedMoves(session: Session, options: StartOptions): Promise<readonly Move[]> {
  const { topic, partition, replicas, file, evacuate } = options;
  if (file !== undefined) return movesOfPlan(await readJsonFile(file), file);
  if (evacuate !== undefined) {
    const { moves, partitions, brokers } = await readClusterState(await Operation.start(session));
    if (moves.length > 0) throw new CliError('wait until "trunkline reassign list" is empty');
    const live = brokers.filter(({ isFenced }) => !isFenced);
    return planEvacuation(evacuate, partitions, live);
  }
  if (topic !== undefined && partition !== undefined && replicas !== undefined) return [{ topic, partition, replicas }];
  throw new UsageError('pass --file, --evacuate, or all of --topic, --partition and --replicas');
}

/** Checks every move before any starts, so that a faulty plan is not applied in part. */
async function withOrigins(admin: Admin, moves: readonly Move[]): Promise<PlannedMove[]> {
  const partitions = await describePartitions(
    admin,
    moves.map(({ topic }) => topic),
  );
  const origins = new Map(partitions.map(({ topic, partition, replicas }) => [`${topic}/${partition}`, replicas]));
  const live = new Set((await admin.cluster.describe()).brokers.map(({ nodeId }) => nodeId));
  return moves.map((move) => {
    const { topic, partition, replicas } = move;
    const name = `${topic}/${partition}`;
    const from = origins.get(name);
    if (from === undefined) throw new CliError(`${escapeControls(name)} does not exist, or is listed twice`);
    origins.delete(name);
    if (replicas.length === 0 || new Set(replicas).size < replicas.length) {
      throw new CliError(`${name} needs at least one replica, and each broker at most once`);
    }
    const absent = replicas.find((id) => !live.has(id) && !from.includes(id));
    if (absent !== undefined) throw new CliError(`${name} cannot move to ${absent}, which is not a live broker`);
    return { ...move, from };
  });
}

function ongoingTable(moves: readonly OngoingMove[]): TableView {
  return {
    head: ['topic', 'partition', 'adding', 'removing'],
    rows: moves.map(({ topic, partition, adding, removing }) => [topic, partition, adding.join(), removing.join()]),
    empty: 'no moves are in progress',
  };
}
