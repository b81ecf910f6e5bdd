import { type Bus, TrunklineError } from '@trunkline/bus';
import type { OutboxRow } from './outbox-row.js';

/** What happened to one channel's rows of a batch. Rows that are neither sent nor rejected keep waiting. */
export interface SendResult {
  readonly channel: string;
  /** Positions of the rows to delete. */
  readonly sent: readonly string[];
  /** Rows that can never be sent as they are, by position. */
  readonly rejected: ReadonlyMap<string, TrunklineError>;
  /** The error that blocks the remaining rows, such as an outage, a rejected login or a missing permission. */
  readonly heldBy?: TrunklineError;
}

type Sender = Bus['prepared'];
type Errors = ReadonlyMap<OutboxRow, TrunklineError | undefined>;

/**
 * Errors that concern one message. Any other error is attributed to the environment, so that no row is skipped by
 * mistake.
 */
const MESSAGE_CODES: readonly string[] = ['MESSAGE_TOO_LARGE', 'INVALID_PAYLOAD', 'ENCODE_FAILED'];
/** Kafka errors that concern one record, but fail its whole record batch. */
const RECORD_CODES: readonly unknown[] = ['INVALID_RECORD', 'CORRUPT_MESSAGE'];

/**
 * Sends rows in order and reports the result by channel. `save` stores a row whose payload got a new ticket, so that a
 * held row does not store its payload at every attempt. It rejects only if `save` does.
 */
export async function sendRows(
  sender: Sender,
  rows: readonly OutboxRow[],
  save: (row: OutboxRow) => Promise<void>,
): Promise<readonly SendResult[]> {
  const ready: OutboxRow[] = [];
  const blocked = new Map<string, TrunklineError>();
  for (const row of rows) {
    const { channel } = row.message;
    if (blocked.has(channel)) continue;
    const renewed = await withFreshPayload(sender, row);
    if (renewed instanceof TrunklineError) {
      blocked.set(channel, renewed);
      continue;
    }
    if (renewed !== row) await save(renewed);
    ready.push(renewed);
  }
  const errors = await send(sender, ready);
  const sendable = byChannel(ready);
  const results = Array.from(byChannel(rows).keys(), async (channel) => {
    const heldBy = blocked.get(channel);
    return { ...(heldBy && { heldBy }), ...(await resultOf(sender, channel, sendable.get(channel) ?? [], errors)) };
  });
  return await Promise.all(results);
}

async function withFreshPayload(sender: Sender, row: OutboxRow): Promise<OutboxRow | TrunklineError> {
  try {
    const message = row.copy && (await sender.payloadCopies.renew(row, row.copy));
    return message === undefined ? row : { ...row, message };
  } catch (reason) {
    return TrunklineError.from(reason, 'STORE_UNAVAILABLE');
  }
}

async function send(sender: Sender, rows: readonly OutboxRow[]): Promise<Errors> {
  try {
    const errors = await sender.send(rows);
    return new Map(rows.map((row, index) => [row, errors[index]]));
  } catch (reason) {
    // Nothing was sent, because a channel could not be created. The error does not say which one.
    const groups = [...byChannel(rows).values()];
    if (groups.length === 1)
      return new Map(rows.map((row) => [row, TrunklineError.from(reason, 'ENGINE_UNAVAILABLE')]));
    const errors = await Promise.all(groups.map((own) => send(sender, own)));
    return new Map(errors.flatMap((each) => [...each]));
  }
}

async function resultOf(
  sender: Sender,
  channel: string,
  rows: readonly OutboxRow[],
  errors: Errors,
): Promise<SendResult> {
  const sent: string[] = [];
  const rejected = new Map<string, TrunklineError>();
  // Once one row is resent, so are all later ones: the engine may have accepted them ahead of it.
  let isResending = false;
  for (const row of rows) {
    let error = errors.get(row);
    isResending ||= rows.length > 1 && error !== undefined && isInvalidRecord(error);
    if (isResending) error = (await send(sender, [row])).get(row);
    if (error === undefined) sent.push(row.position);
    else if (MESSAGE_CODES.includes(error.code) || isInvalidRecord(error)) rejected.set(row.position, error);
    else return { channel, sent, rejected, heldBy: error };
  }
  return { channel, sent, rejected };
}

function isInvalidRecord({ code, cause }: TrunklineError): boolean {
  return code === 'ENGINE_REFUSED' && RECORD_CODES.includes(Reflect.get(Object(cause) as object, 'code'));
}

function byChannel(rows: readonly OutboxRow[]): ReadonlyMap<string, readonly OutboxRow[]> {
  return Map.groupBy(rows, ({ message }) => message.channel);
}
