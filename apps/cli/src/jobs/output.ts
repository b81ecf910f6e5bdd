import type { JobEvent } from '@trunkline/bus';
import { CliError } from '../core/errors.js';
import { payloadText } from '../core/payload.js';
import type { Session } from '../core/session.js';
import { escapeControls, quoted } from '../core/table.js';
import { unknownJob } from './jobs.js';
import { rawQueue } from './raw-queue.js';
import { requireTrackedStore } from './tracked.js';

/** Prints the items that a job has emitted so far, one on each line. */
export async function output(session: Session, queue: string, id: string): Promise<void> {
  const stored = await requireTrackedStore(session, queue, 'output');
  let report = await stored.watch(id, undefined, session.signal);
  if (report === undefined) throw unknownJob(queue, id);
  const { job, outputCount } = report;
  for (let outputs = 0; ;) {
    for (const { attempt, value } of report.outputs) {
      const text = payloadText(value)!;
      await session.print.item({ attempt, value: text }, () =>
        session.print.isTerminal ? escapeControls(text) : text,
      );
    }
    outputs += report.outputs.length;
    if (outputs >= outputCount) return;
    report = await stored.watch(id, { offset: job.offset, outputs }, session.signal);
    if (report?.job.offset !== job.offset) throw new CliError(`job ${quoted(id)} was removed or replaced meanwhile`);
  }
}

/** Prints a job's events until it has finished. Fails unless it completes. */
export async function watch(
  session: Session,
  queue: string,
  id: string,
  { after }: { readonly after?: string },
): Promise<void> {
  const job = await (await requireTrackedStore(session, queue, 'watch')).lookup(id);
  if (job === undefined) throw unknownJob(queue, id);
  const contract = rawQueue(queue, job.kind === '' ? undefined : job.kind);
  let state = job.state;
  for await (const event of (await session.bus()).job(contract, id).watch({ after, signal: session.signal })) {
    if (event.type === 'state') state = event.value;
    const shown = event.type === 'output' ? { ...event, value: payloadText(event.value)! } : event;
    await session.print.item(shown, () => `${event.type.padEnd(10)}${escapeControls(textOf(shown))}`);
  }
  if (state !== 'completed') throw new CliError(`job ${quoted(id)} ${state === 'failed' ? 'failed' : 'was cancelled'}`);
}

function textOf(event: JobEvent<string>): string {
  if (event.type === 'output') return event.value;
  if (event.type === 'progress') return JSON.stringify(event.value);
  const { value, attempt, error } = event;
  return `${value}${attempt > 0 ? `, attempt ${attempt}` : ''}${error ? `: ${error.code}: ${error.text}` : ''}`;
}
