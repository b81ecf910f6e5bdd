import { JOB_LIMITS, type OutputAdmission } from '@trunkline/job-store';
import { type Clock, sleep, utf8 } from '@trunkline/kernel';
import { isTracked } from '../../core/contracts/contract.js';
import { UNDEFINED_PAYLOAD, encodePayload } from '../../pipeline/send/payload-encoder.js';
import { TrunklineError } from '../../core/errors/error.js';
import { errorMessage } from '../../core/errors/thrown-value.js';
import { checkJson } from '../../core/contracts/json-encoding.js';
import { stringifyExactly } from '../../core/contracts/large-integers.js';
import { labelOf } from '../../core/contracts/job-kinds.js';
import type { DeliveredMessage } from '../../core/messages/message.js';
import { jobName } from './job-errors.js';
import type { AnyQueue } from '../queue-backend.js';

const RETRY_MS = 250;
const PERMANENT_CODES = ['UNSUPPORTED', 'ENGINE_REFUSED', 'MISUSE', 'MESSAGE_TOO_LARGE', 'CLOSED'];

/** Where the output and checkpoints of one attempt are stored. */
export interface WrittenJob {
  readonly id: string | undefined;
  /** The number of items that this attempt has stored. */
  emitted: number;
  checkpoint: string | undefined;
  /** Resolves with false if the attempt has lost its job. */
  saveCheckpoint(checkpoint: string): Promise<boolean>;
  emit(index: number, items: readonly Uint8Array[]): Promise<OutputAdmission>;
}

/** One request: a checkpoint, or consecutive items of output. */
interface Write {
  checkpoint: string | undefined;
  readonly items: Uint8Array[];
  bytes: number;
  readonly stored: Promise<void>;
}

/**
 * Stores the output and checkpoints of one attempt in call order, and outlasts outages. After one has failed, all later
 * ones fail too, so that a checkpoint never passes missing output.
 */
export class AttemptWriter {
  /** The last write, until it starts. Further items may join its items, and a newer checkpoint replaces its checkpoint. */
  #open: Write | undefined;
  #last: Promise<void> = Promise.resolve();
  readonly #firstCheckpoint: string | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly contract: AnyQueue,
    private readonly job: WrittenJob,
    private readonly message: DeliveredMessage,
    private readonly hasEnded: () => boolean,
  ) {
    this.#firstCheckpoint = job.checkpoint;
  }

  /** Whether the stored checkpoint differs from the one that the attempt started with. */
  get hasAdvanced(): boolean {
    return this.job.checkpoint !== this.#firstCheckpoint;
  }

  emit(item: unknown): Promise<void> {
    return this.#add(() => {
      const bytes = this.#encode(item);
      const open = this.#open;
      const fits =
        open !== undefined &&
        open.checkpoint === undefined &&
        open.items.length < JOB_LIMITS.pageSizeMax &&
        open.bytes + bytes.length <= 2 * JOB_LIMITS.outputItemBytesMax;
      const write = fits ? open : (this.#open = this.#append(undefined));
      write.items.push(bytes);
      write.bytes += bytes.length;
      return write.stored;
    });
  }

  saveCheckpoint(checkpoint: unknown): Promise<void> {
    return this.#add(() => {
      const text = checkpointText(this.#subject, checkpoint);
      if (this.#open?.checkpoint === undefined) this.#open = this.#append(text);
      else this.#open.checkpoint = text;
      return this.#open.stored;
    });
  }

  /** Resolves when everything is stored, or rejects with the first failure. */
  stored(): Promise<void> {
    return this.#last;
  }

  get #subject(): string {
    return jobName(this.contract.name, this.job.id ?? '');
  }

  /** A handler need not await the result, because `stored` reports a failure. */
  #add(add: () => Promise<void>): Promise<void> {
    if (this.hasEnded()) {
      const late = Promise.reject(new TrunklineError('ABORTED', `${this.#subject}: this attempt has ended`));
      late.catch(() => {});
      return late;
    }
    try {
      return add();
    } catch (reason) {
      this.#open = undefined;
      return this.#after(() => Promise.reject(reason));
    }
  }

  #after(action: () => Promise<void>): Promise<void> {
    this.#last = this.#last.then(action);
    this.#last.catch(() => {});
    return this.#last;
  }

  #append(checkpoint: string | undefined): Write {
    const write: Write = { checkpoint, items: [], bytes: 0, stored: this.#after(() => this.#store(write)) };
    return write;
  }

  async #store(write: Write): Promise<void> {
    const { job } = this;
    const { checkpoint, items } = write;
    if (this.#open === write) this.#open = undefined;
    if (checkpoint !== undefined) {
      if (!(await this.#repeat(() => job.saveCheckpoint(checkpoint)))) throw this.#lost();
      job.checkpoint = checkpoint;
      return;
    }
    const admission = await this.#repeat(() => job.emit(job.emitted, items));
    if (admission === 'stored') return void (job.emitted += items.length);
    if (admission !== 'full') throw this.#lost();
    const limit = `${JOB_LIMITS.outputItemsMax} items and ${JOB_LIMITS.outputBytesMax} bytes`;
    throw new TrunklineError('MESSAGE_TOO_LARGE', `${this.#subject}: its output would exceed the limit of ${limit}`);
  }

  async #repeat<T>(request: () => Promise<T>): Promise<T> {
    const { message } = this;
    for (;;) {
      // A run that has read its aborted signal may have skipped the work that a checkpoint would claim.
      if (message.isCutShort || message.isAbandoned) throw this.#lost();
      try {
        return await request();
      } catch (reason) {
        if (PERMANENT_CODES.includes(TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').code)) throw reason;
      }
      await sleep(this.clock, RETRY_MS);
    }
  }

  /** The store knows it before the next renewal would report it. The abort keeps the failure from using an attempt. */
  #lost(): TrunklineError {
    const error = new TrunklineError('ABORTED', `${this.#subject} was cancelled or replaced, or its lease was lost`);
    this.message.abort(error);
    // The rejected write shows the abort to the handler, which may then stop the other jobs of its batch.
    this.message.signals.wasNoticed = true;
    return this.message.aborted ?? error;
  }

  #encode(item: unknown): Uint8Array {
    const { contract } = this;
    const codec = isTracked(contract) ? contract.output : undefined;
    if (codec === undefined)
      throw new TrunklineError('MISUSE', `${labelOf(contract)}: message.emit needs a contract defined with output`);
    const bytes = encodePayload(codec, contract.name, item as never);
    if (bytes === UNDEFINED_PAYLOAD)
      throw new TrunklineError('ENCODE_FAILED', `${this.#subject}: an item of output must not be undefined`);
    if (bytes.length <= JOB_LIMITS.outputItemBytesMax) return bytes;
    const detail = `an item of output has ${bytes.length} bytes, over the limit of ${JOB_LIMITS.outputItemBytesMax}`;
    throw new TrunklineError('MESSAGE_TOO_LARGE', `${this.#subject}: ${detail}`);
  }
}

function checkpointText(subject: string, checkpoint: unknown): string {
  const { checkpointBytesMax } = JOB_LIMITS;
  let cause = '';
  try {
    const text = stringifyExactly(checkpoint, 'checkpoint');
    checkJson(checkpoint, 'checkpoint');
    if (text !== undefined && utf8(text).length <= checkpointBytesMax) return text;
  } catch (reason) {
    cause = `: ${errorMessage(reason)}`;
  }
  const detail = `a checkpoint must be JSON of at most ${checkpointBytesMax} bytes${cause}`;
  throw new TrunklineError('MISUSE', `${subject}: ${detail}`);
}
