import { HEADER, type OutgoingMessage, jobOptionsOf } from '@trunkline/bus/engine';
import { JobInspector } from '@trunkline/bus/internal';
import { nodeClock } from '@trunkline/platform';
import { type ContractsOption, messageConverter } from '../contracts/payloads.js';
import { payloadText } from '../core/payload.js';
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

/** Prints a note and resolves with undefined if the payload is unavailable. */
export async function payloadAsText(
  session: Session,
  queue: string,
  id: string,
  options: ContractsOption,
): Promise<string | undefined> {
  const note = (problem: string): undefined => {
    session.print.note(`the payload is ${problem}`);
  };
  const message = await storedMessage(session, queue, id);
  if (message === undefined) return note("not kept in this state; see the queue's option keepPayloads");
  const { value, headers } = message;
  if (headers.has(HEADER.claimSha256)) return note('in a claim store');
  const converter = await messageConverter(queue, { ...options, kind: jobOptionsOf(headers).kind });
  const list = [...headers].map(([key, header]) => ({ key, value: header }));
  return payloadText(converter?.display(value, list, note) ?? value) ?? undefined;
}
