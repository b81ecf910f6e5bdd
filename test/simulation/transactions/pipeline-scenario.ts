import { isDeepStrictEqual } from 'node:util';
import { CommittedReader } from './committed-reader.js';
import { type Scenario, type ScenarioContext, indexesOf, variantOf } from './environment.js';
import { GroupProgress, checkOneOutputEach, positionsIn } from './exactly-once.js';
import { TransactionLedger } from './ledger.js';
import { INPUT, OUTPUT, PROCESSORS_GROUP, Processor } from './processor.js';
import { storedLogs } from './stored-log.js';
import { PRODUCER_OPTIONS } from './transactor.js';

const PROCESSORS_MAX = 3;
/** There are few IDs, so that a new processor often fences one that is still running. */
const TRANSACTIONAL_IDS = 4;

/** Consume-transform-produce: every input must have exactly one output in each output partition. */
export class PipelineScenario implements Scenario {
  readonly topics = [INPUT, OUTPUT];
  readonly #ledger: TransactionLedger;
  readonly #progress: GroupProgress;
  /** The share of processors that use KIP-848. A mixed group migrates between the protocols. */
  readonly #consumerProtocolPercent: number;
  readonly #readers: CommittedReader[] = [];
  #processors: Processor[] = [];
  #isFeeding = true;
  #hasLastReader = false;

  constructor(private readonly context: ScenarioContext) {
    this.#ledger = new TransactionLedger(context.state.violations);
    this.#progress = new GroupProgress(context.machines, PROCESSORS_GROUP, INPUT);
    this.#consumerProtocolPercent = variantOf(context.sim, [50, 100, 0, 100]);
  }

  start(): void {
    void this.#feed();
    this.#addProcessor();
    this.#addProcessor();
    this.#addReader();
  }

  act(): void {
    const { random } = this.context.sim;
    const running = this.#running();
    const roll = random.below(100);
    if (running.length === 0 || (roll < 45 && running.length < PROCESSORS_MAX)) return this.#addProcessor();
    const { host } = running[random.below(running.length)]!;
    if (roll < 45) return;
    if (roll < 65) host.crash(random.chance(60));
    else if (roll < 80) void host.blockEventLoop(random.below(5_000));
    else if (roll < 90) this.#addReader();
  }

  pendingWork(): string[] {
    if (this.#running().length === 0) this.#addProcessor();
    const pending = [...(this.#isFeeding ? ['inputs are in flight'] : []), ...this.#progress.lag()];
    if (pending.length === 0 && !this.#hasLastReader) {
      this.#hasLastReader = true;
      this.#addReader();
    }
    return [...pending, ...this.#readers.flatMap((reader) => (reader.host.alive ? reader.lag() : []))];
  }

  check(): void {
    const { machines, state } = this.context;
    const inputs = positionsIn(machines, INPUT);
    const visible = new Set<string | null>();
    for (const partition of indexesOf(OUTPUT)) {
      const logs = storedLogs(machines, OUTPUT.name, partition);
      const { records, name } = logs[0]!;
      for (const { value } of records) visible.add(value);
      for (const log of logs) {
        state.violations.push(...checkOneOutputEach(inputs, log));
        if (!isDeepStrictEqual(log.records, records)) state.violations.push(`${log.name} differs from ${name}`);
      }
      for (const reader of this.#readers) {
        const seen = reader.seen[partition]!;
        const expected = this.#readers.slice(-2).includes(reader) ? records : records.slice(0, seen.length);
        if (!isDeepStrictEqual(seen, expected))
          state.violations.push(`${reader.host.name} did not read exactly the committed records of ${name}`);
      }
    }
    this.#ledger.checkAtomicity(visible);
  }

  async #feed(): Promise<void> {
    const { state, sim } = this.context;
    const host = this.context.host('feeder');
    const producer = host.client().producer(PRODUCER_OPTIONS);
    while (!state.isRecovering) {
      const partition = sim.random.below(INPUT.partitions);
      // An input that fails may or may not be stored. The checks take the inputs from the log.
      await producer.send({ topic: INPUT.name, partition, value: 'input' }).catch(() => {});
      await host.pause(sim.random.below(300));
    }
    this.#isFeeding = false;
  }

  #running(): readonly Processor[] {
    return (this.#processors = this.#processors.filter(({ host }) => host.alive));
  }

  #addProcessor(): void {
    const { sim, state } = this.context;
    const id = `processor-${sim.random.below(TRANSACTIONAL_IDS)}`;
    const protocol = sim.random.chance(this.#consumerProtocolPercent) ? 'consumer' : 'classic';
    this.#processors.push(new Processor(this.context.host('processor'), id, protocol, this.#ledger, state));
  }

  /** The two latest readers run. */
  #addReader(): void {
    this.#readers.at(-2)?.host.crash(true);
    this.#readers.push(new CommittedReader(this.context, OUTPUT, this.#ledger));
  }
}
