import { appendFileSync, closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type TestProcess, until } from '@trunkline/test-support';

/** A line that `app.mjs` or a spec has written. An id starts with its pattern and key, as in `job-a-…`. */
export interface Entry {
  readonly type: 'acknowledged' | 'ran' | 'finished' | 'stored' | 'misdirected' | 'warning' | 'note';
  /** For a warning or a spec's note, its text. */
  readonly id: string;
  readonly atMs: number;
}

/** Events, jobs and calls, each with four keys. */
const STREAMS = 12;

/** The file to which the apps append. */
export class Journal {
  readonly #entries: Entry[] = [];
  #readBytes = 0;

  constructor(readonly path: string) {}

  note(text: string): void {
    appendFileSync(this.path, `${JSON.stringify({ type: 'note', id: text, atMs: Date.now() })}\n`);
  }

  read(): readonly Entry[] {
    const file = openSync(this.path, 'a+');
    const buffer = Buffer.alloc(fstatSync(file).size - this.#readBytes);
    const added = buffer.subarray(0, readSync(file, buffer, { position: this.#readBytes }));
    closeSync(file);
    this.#readBytes += added.lastIndexOf('\n') + 1;
    for (const line of added.toString().split('\n').slice(0, -1)) this.#entries.push(JSON.parse(line) as Entry);
    return this.#entries;
  }

  /** The ids or texts of one type of entry. */
  ids(type: Entry['type'], from = 0): string[] {
    return this.read()
      .slice(from)
      .flatMap((entry) => (entry.type === type ? [entry.id] : []));
  }

  async waitForProgress(): Promise<void> {
    const from = this.read().length;
    const streams = () => new Set(this.ids('acknowledged', from).map(streamOf));
    await until(
      'every sender makes progress',
      async () => (await sleep(200), streams().size === STREAMS),
      60_000,
    ).catch((reason: unknown) => {
      throw new Error(`${String(reason)}; only these did: ${[...streams()].join(', ')}`);
    });
  }

  /** Stops the app's senders, and completes the journal. The limit is less than `leaseMs`, so a blocked key fails. */
  async finish(app: TestProcess): Promise<void> {
    app.child.kill('SIGUSR2');
    await until('every job has finished', () => app.lines.includes('done'), 45_000);
    const hasCaughtUp = () => !findAnomalies(this.read(), () => true).some((line) => line.startsWith('skipped'));
    await until('the subscriber has caught up', hasCaughtUp, 45_000).catch(() => {}); // The checker names the events.
  }
}

/** The pattern and key of a message. One sender writes to each, and waits for every acknowledgement. */
const streamOf = (id: string): string => id.split('-', 2).join('-');

/** `mayBeLost` tells whether the server was allowed to lose what it had acknowledged at a time. */
export function findAnomalies(journal: readonly Entry[], mayBeLost: (atMs: number) => boolean): string[] {
  const anomalies: string[] = [];
  const [stored, ran, finished] = [new Set<string>(), new Set<string>(), new Set<string>()];
  for (const { type, id, atMs } of journal) {
    if (type === 'stored' && stored.has(id)) anomalies.push(`stored twice: ${id}`);
    if (type === 'ran' && finished.has(id)) anomalies.push(`ran after its result: ${id}`);
    if (type === 'misdirected') anomalies.push(`got another call's reply: ${id}`);
    if (type === 'stored') stored.add(id);
    if (type === 'ran') ran.add(id);
    if (type === 'finished' && !mayBeLost(atMs)) finished.add(id);
  }
  for (const id of stored) if (!ran.has(id)) anomalies.push(`skipped: ${id}`);
  const firstRuns = new Map([...ran].map((id, position) => [id, position]));
  const latestRuns = new Map<string, number>();
  for (const { type, id, atMs } of journal) {
    if (type !== 'acknowledged' || id.startsWith('call')) continue;
    if (!stored.has(id) && !mayBeLost(atMs)) anomalies.push(`lost: ${id}`);
    const position = firstRuns.get(id);
    if (position === undefined || !stored.has(id)) continue;
    if (position < (latestRuns.get(streamOf(id)) ?? 0)) anomalies.push(`out of order: ${id}`);
    latestRuns.set(streamOf(id), position);
  }
  return anomalies;
}
