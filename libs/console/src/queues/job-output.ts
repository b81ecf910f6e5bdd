import type { EngineQueue } from '@trunkline/bus/engine';
import { payloadView } from '../payloads/payload-view.js';
import type { Redaction } from '../payloads/redaction.js';
import type { JobOutputPage } from './api-types.js';

const PAGE_SIZE = 25;
const ITEM_LENGTH_MAX = 4_096;
const NO_HEADERS = new Map<string, Uint8Array>();

/** A page of output that starts at `from`, or else ends with the latest item. Undefined for an unknown job. */
export async function readOutput(
  stored: EngineQueue,
  id: string,
  from: number | undefined,
  signal: AbortSignal,
  redaction: Redaction | undefined,
): Promise<JobOutputPage | undefined> {
  // A sighting without a state differs from the job, so the store responds immediately.
  const first = await stored.watch(id, undefined, signal);
  if (first === undefined) return undefined;
  const { job, outputCount: total } = first;
  const start = Math.min(from ?? Math.max(0, total - PAGE_SIZE), total);
  const end = Math.min(start + PAGE_SIZE, total);
  const outputs = first.outputs.slice(start, end);
  while (start + outputs.length < end) {
    const report = await stored.watch(id, { offset: job.offset, outputs: start + outputs.length }, signal);
    if (report?.job.offset !== job.offset || report.outputs.length === 0) break; // It was replaced or removed meanwhile.
    outputs.push(...report.outputs.slice(0, end - start - outputs.length));
  }
  const options = { maxLength: ITEM_LENGTH_MAX, isCompact: true, redaction };
  const items = outputs.map(({ attempt, value }) => {
    return { attempt, payload: payloadView({ value, headers: NO_HEADERS }, undefined, options) };
  });
  return { from: start, total, items };
}
