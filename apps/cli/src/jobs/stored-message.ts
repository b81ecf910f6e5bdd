import { HEADER, type MessageHeaders, type OutgoingMessage, jobOptionsOf } from '@trunkline/bus/engine';
import { JobInspector } from '@trunkline/bus/internal';
import { utf8 } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { type ContractsOption, messageConverter } from '../contracts/payloads.js';
import { payloadText, shownVersion } from '../core/payload.js';
import type { Session } from '../core/session.js';
import { findStored } from '../queues/stored.js';

/** The encoded message of a tracked job. Undefined if the job is unknown, or its store does not have its payload. */
export async function storedMessage(
  session: Session,
  queue: string,
  id: string,
): Promise<Pick<OutgoingMessage, 'value' | 'headers'> | undefined> {
  const stored = await findStored(session, queue);
  if (stored !== undefined) return (await stored.lookup(id, { withRecord: true }))?.record;
  const deps = { engine: await session.engine(), clock: nodeClock, signal: session.signal };
  const inspector = new JobInspector(deps, queue, Infinity); // `bus.job` holds the same state.
  await inspector.refresh();
  return await inspector.storedMessage(id);
}

export interface ShownPayload {
  readonly payload: string | undefined;
  /** Absent for version 1. */
  readonly payloadVersion: number | undefined;
}

/**
 * Prints a note and resolves with undefined if the payload is unavailable. With contracts, the payload is upgraded to
 * their newest version, in which a correction with the same contracts must be written.
 */
export async function payloadAsText(
  session: Session,
  queue: string,
  id: string,
  options: ContractsOption,
): Promise<ShownPayload | undefined> {
  const note = (problem: string): undefined => {
    session.print.note(`the payload is ${problem}`);
  };
  const message = await storedMessage(session, queue, id);
  if (message === undefined) return note("not kept in this state; see the queue's option keepPayloads");
  const { value, headers } = message;
  if (headers.has(HEADER.claimSha256)) return note('in a claim store');
  const converter = await messageConverter(queue, { ...options, kind: jobOptionsOf(headers).kind });
  const show = (shown: Uint8Array | null, own: MessageHeaders): ShownPayload => {
    const list = [...own].map(([key, header]) => ({ key, value: header }));
    const payload = payloadText(converter?.display(shown, list, note) ?? shown) ?? undefined;
    return { payload, payloadVersion: shownVersion(own) };
  };
  const stored = shownVersion(headers) ?? 1;
  if (converter === undefined || value === null || stored >= converter.version) return show(value, headers);
  const upgraded = await converter.upgrade(value, headers).catch(() => undefined);
  note(
    `stored in version ${stored}${upgraded ? '' : `, and cannot be upgraded; correct it in version ${converter.version}`}`,
  );
  if (upgraded === undefined) return show(value, headers);
  return show(upgraded, new Map([[HEADER.version, utf8(String(converter.version))]]));
}
