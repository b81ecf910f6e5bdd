import type { OutgoingMessage } from '@trunkline/bus/engine';
import { INTERNAL_ID_PREFIX, JOB_HEADER, type JobSighting } from '@trunkline/job-store';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { SET_QUEUE } from './ledger.js';
import { NEVER, PortProcess } from './port-process.js';
import type { LedgerSet, Mark } from './set-ledger.js';

/** Fills segments, so that retention gains from copying output. */
const PAYLOAD = new Uint8Array(1_500);

/** Sends sets, seals each of them twice, cancels some, and follows the output of their members. */
export class SetSender extends PortProcess {
  inFlight = 0;
  /** The output that was followed live, by the offset of its job. */
  readonly #followed = new Map<number, readonly Mark[]>();

  sendSet(): void {
    const { random } = this.host.sim;
    const name = `s${this.ledger.sets.size}`;
    const members = Array.from({ length: random.below(5) }, (_, at) => `${name}.${at}`);
    const set = { name, members, settled: new Set<string>(), ends: new Set<number>(), isCancelled: false };
    this.ledger.sets.set(name, set);
    this.inFlight += 1;
    void this.#send(set).finally(() => (this.inFlight -= 1));
  }

  /** Checks every set and the output of its members, once the queue is empty. */
  async check(): Promise<void> {
    const { queue } = await this.opened;
    const checkSet = async (set: LedgerSet): Promise<void> => {
      this.ledger.checkSet(set, await this.persist(() => queue.sets.get(set.name)));
      for (const { offset, output } of await Promise.all(set.members.map((id) => this.#follow(id)))) {
        this.ledger.checkOutput(offset, output);
        const followed = JSON.stringify(this.#followed.get(offset) ?? output);
        if (followed !== JSON.stringify(output))
          this.ledger.violations.push(`changed-output: a watcher of the job at offset ${offset} saw ${followed}`);
      }
    };
    await Promise.all([...this.ledger.sets.values()].map(checkSet));
  }

  async #send(set: LedgerSet): Promise<void> {
    const { engine, queue } = await this.opened;
    const { sim } = this.host;
    const publish = (id: string): Promise<void> => this.persist(() => engine.publish([this.#record(id, set.name)]));
    await Promise.all(set.members.map(publish));
    const following = set.members.map(async (id) => {
      const { offset, output } = await this.#follow(id);
      this.#followed.set(offset, output);
    });
    await publish(`${INTERNAL_ID_PREFIX}${set.name}`);
    await this.host.pause(sim.random.below(300));
    if (sim.random.chance(20)) {
      set.isCancelled = true;
      if ((await this.persist(() => queue.sets.cancel(set.name))) > 0) sim.recordFault('set cancelled', set.name);
    }
    await publish(`${INTERNAL_ID_PREFIX}${set.name}`);
    await Promise.all(following);
  }

  #record(id: string, set: string): OutgoingMessage {
    const options = {
      [JOB_HEADER.id]: id,
      [JOB_HEADER.set]: set,
      [JOB_HEADER.tenant]: `t${this.host.sim.random.below(3)}`,
    };
    const headers = new Map(Object.entries(options).map(([name, text]) => [name, utf8(text)]));
    return { channel: SET_QUEUE, partition: 0, value: PAYLOAD, headers };
  }

  /** Watches a job until it has finished. */
  async #follow(id: string): Promise<{ readonly offset: number; readonly output: readonly Mark[] }> {
    const { queue } = await this.opened;
    let output: Mark[] = [];
    for (let seen: JobSighting | undefined; ;) {
      const report = await this.persist(() => queue.watch(id, seen, NEVER));
      if (report === undefined) {
        this.ledger.violations.push(`lost-job: member ${id} was accepted, and is unknown`);
        return { offset: -1, output: [] };
      }
      const { offset, state, starts, finishedAtMs } = report.job;
      if (offset !== seen?.offset) output = [];
      output.push(...report.outputs.map(({ value }) => JSON.parse(fromUtf8(value)) as Mark));
      if (finishedAtMs > 0 && output.length >= report.outputCount) return { offset, output };
      seen = { offset, state, starts, outputs: output.length };
    }
  }
}
