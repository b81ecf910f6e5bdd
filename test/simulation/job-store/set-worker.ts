import type { ClaimedJob, JobWorker } from '@trunkline/bus/engine';
import { INTERNAL_ID_PREFIX, JOB_HEADER } from '@trunkline/job-store';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import type { SimHost } from '../system/host.js';
import { NEVER, PortProcess } from './port-process.js';
import { type Mark, type SetLedger, compare, fails } from './set-ledger.js';

const DEMAND = { count: 2, bytes: 1_000_000, perKeyMax: 1, takesInternal: true };
/** The broker keeps an item of this size in a record of its own. */
const LARGE_ITEM_BYTES = 300;

/** Runs the members and the ends of sets. It never renews, and sometimes continues after its lease has expired. */
export class SetWorker extends PortProcess {
  running = 0;

  constructor(host: SimHost, ledger: SetLedger) {
    super(host, ledger);
    void this.#work();
  }

  async #work(): Promise<void> {
    const { queue } = await this.opened;
    await this.persist(() => queue.tenants.setDefaults({ concurrency: 2, rate: { count: 20, perMs: 1_000 } }));
    const worker = await this.persist(() => queue.join({ onRevoked: () => {} }));
    for (;;) {
      const { jobs } = await this.persist(() => worker.claim(DEMAND, NEVER));
      this.running += jobs.length;
      for (const job of jobs) void this.#run(worker, job).finally(() => (this.running -= 1));
    }
  }

  async #run(worker: JobWorker, job: ClaimedJob): Promise<void> {
    const { id = '', token, record } = job;
    const set = this.ledger.sets.get(fromUtf8(record.headers.get(JOB_HEADER.set)!))!;
    if (id.startsWith(INTERNAL_ID_PREFIX)) {
      this.host.sim.recordFault('set ended', set.name);
      this.ledger.ended(set, record.offset);
    } else if (await this.#writeOutput(worker, job)) set.settled.add(id);
    else return;
    const outcome = fails(id)
      ? ({ kind: 'fail', error: { code: 'REJECTED', text: id } } as const)
      : ({ kind: 'complete' } as const);
    await this.persist(() => worker.settle([{ partition: 0, token, ...outcome }]));
  }

  /** Resolves with false if the lease has ended. */
  async #writeOutput(worker: JobWorker, { token, record: { offset }, checkpoint }: ClaimedJob): Promise<boolean> {
    const { ledger, host } = this;
    const { sim } = host;
    const lease = { partition: 0, token };
    const history = ledger.historyOf(offset);
    if (checkpoint !== undefined) sim.recordFault('job resumed from a checkpoint', `${offset}`);
    ledger.leased(offset, token, checkpoint === undefined ? undefined : (JSON.parse(checkpoint) as Mark));
    for (let index = 0; index < 3; index++) {
      const stalls = !ledger.isRecovering && sim.random.chance(8);
      await host.pause(sim.random.below(stalls ? 2 * worker.leaseMs : 40));
      const mark = { token, index };
      const item = utf8(JSON.stringify(mark).padEnd(sim.random.chance(50) ? LARGE_ITEM_BYTES : 0));
      const isSuperseded = history.latestToken > token;
      if ((await this.persist(() => worker.emit(lease, index, [item]))) !== 'stored') {
        sim.recordFault('output fenced', `${offset}`);
        return false;
      }
      if (isSuperseded)
        ledger.violations.push(`unfenced-output: lease ${token} has emitted after its successor started`);
      history.items.push(mark);
      if (!(await this.persist(() => worker.checkpoint(lease, JSON.stringify(mark))))) return false;
      if (history.checkpoint === undefined || compare(mark, history.checkpoint) > 0) history.checkpoint = mark;
    }
    return true;
  }
}
