import { TrunklineError } from '@trunkline/bus';
import { channelFor, queueOfWorkers } from '@trunkline/kernel';
import { type ContractsOption, messageConverter } from '../contracts/payloads.js';
import { failIfUnknown, serverOf } from '../core/inspection.js';
import type { Session } from '../core/session.js';
import { escapeControls } from '../core/table.js';
import { countDeadLetters } from './counts.js';
import { deadLetterGroup } from './group-name.js';
import { deadTable, formatDeadLetter, formatRedriveReport, toDeadLetterView } from './format.js';
import { type Condition, satisfies } from './where.js';

export async function list(session: Session): Promise<void> {
  const brokers = await session.brokersOnly();
  const onBrokers = brokers && (await countDeadLetters(brokers));
  const found = [...(onBrokers ? [onBrokers] : []), await countDeadLetters(session)];
  const listed = found.flatMap(({ counts, errors }) => [...counts, ...errors.keys().map((group) => ({ group }))]);
  session.print.result(listed, () => deadTable(listed));
  for (const { group, letters, redriven } of onBrokers?.counts ?? []) {
    if (queueOfWorkers(group) === undefined || letters === redriven) continue;
    session.print.note(
      `warning: ${group} has dead letters on the brokers; to reach them, pass only the brokers' addresses`,
    );
  }
  failIfUnknown(found.flatMap(({ errors }) => [...errors.values()]));
}

export interface ShowOptions extends ContractsOption {
  readonly where?: readonly Condition[];
  readonly limit: number;
  readonly all?: boolean;
}

export async function show(session: Session, name: string, options: ShowOptions): Promise<void> {
  const { where = [], limit, all = false } = options;
  const group = await findGroup(session, name);
  if (group === undefined) return session.print.note(`${name} has no dead letters`);
  const converter = await messageConverter(channelFor(group, 'dead'), options);
  const deadLetterBox = (await session.bus()).deadLetters(group);
  let shown = 0;
  for await (const letter of deadLetterBox.list()) {
    if ((letter.isRedriven && !all) || !satisfies(letter, where, Date.now())) continue;
    if (limit > 0 && shown === limit) {
      session.print.note(`showing the first ${limit} dead letters; --limit 0 shows all`);
      break;
    }
    shown += 1;
    const headers = [...letter.headers].map(([key, value]) => ({ key, value }));
    const warn = (problem: string): void => session.print.note(`${letter.offset}: ${problem}`);
    const readable = { ...letter, value: converter?.display(letter.value, headers, warn) ?? letter.value };
    await session.print.item(toDeadLetterView(readable), () => formatDeadLetter(readable));
  }
  if (shown === 0) session.print.note('no matching dead letters');
}

export interface RedriveOptions {
  readonly where?: readonly Condition[];
  readonly limit?: number;
  readonly rate?: number;
  readonly dryRun?: boolean;
  readonly force?: boolean;
}

export async function redrive(session: Session, name: string, options: RedriveOptions): Promise<void> {
  const { where = [], limit, rate, dryRun = false, force = false } = options;
  const group = await findGroup(session, name);
  if (group === undefined) {
    const empty = { matched: 0, redriven: 0, quarantined: 0, isDryRun: dryRun };
    return session.print.result(empty, () => `${name} has no dead letters`);
  }
  const deadLetterBox = (await session.bus()).deadLetters(group);
  if (!dryRun) await session.confirm(`redeliver the dead letters of ${group} to their handlers`);
  const nowMs = Date.now();
  const report = await deadLetterBox.redrive({
    where: (letter) => satisfies(letter, where, nowMs),
    dryRun,
    force,
    onResult: ({ offset, outcome, reason }) => {
      if (reason !== undefined) session.print.note(`${offset}: ${outcome}: ${escapeControls(reason)}`);
    },
    signal: session.signal,
    ...(limit !== undefined && { limit }),
    ...(rate !== undefined && { perSecond: rate }),
  });
  session.print.result(report, () => formatRedriveReport(report));
}

export async function retry(session: Session, name: string, offset: number): Promise<void> {
  const group = await requireGroup(session, name);
  await (await session.bus()).deadLetters(group).retry(offset);
  session.print.result({ group, offset, outcome: 'redriven' }, () => `redriven: dead letter ${offset} of ${group}`);
}

export async function discard(session: Session, name: string, offset: number): Promise<void> {
  const group = await requireGroup(session, name);
  await session.confirm(`discard dead letter ${offset} of ${group}`);
  const box = (await session.bus()).deadLetters(group);
  await box.discard(offset);
  let outcome = 'discarded';
  for await (const { isDiscarded } of box.list({ fromOffset: offset, untilOffset: offset + 1 }))
    if (isDiscarded !== true) outcome = 'already redriven';
  session.print.result({ group, offset, outcome }, () => `${outcome}: dead letter ${offset} of ${group}`);
}

async function requireGroup(session: Session, name: string): Promise<string> {
  const group = await findGroup(session, name);
  if (group === undefined) throw new TrunklineError('MISUSE', `${name} has no dead letters`);
  return group;
}

async function findGroup(session: Session, name: string): Promise<string | undefined> {
  const channels = await (await serverOf(session)).capabilities.listChannels();
  return deadLetterGroup(
    name,
    channels.map(({ channel }) => channel),
  );
}
