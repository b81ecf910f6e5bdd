import { Deque } from '@trunkline/kernel';

/** The first byte of a message that only names stored frames. */
const STORED = 0;
/** Bounds the replies that Redis buffers, and that other commands on the connection wait behind. */
const FETCHES_MAX = 4;

interface Slot {
  /** Of stored frames. */
  readonly name: string;
  frames: Buffer | undefined;
}

/** Passes on the messages of a session in order, and fetches those that were too large to publish. */
export class FrameReader {
  readonly #waiting = new Deque<Slot>();
  readonly #unfetched = new Deque<Slot>();
  #fetches = 0;

  constructor(
    private readonly fetch: (name: string) => Promise<Buffer>,
    private readonly deliver: (frames: Buffer) => void,
    private readonly fail: (reason: unknown) => void,
  ) {}

  read(message: Buffer): void {
    if (message[0] !== STORED) {
      if (this.#waiting.isEmpty) this.deliver(message);
      else this.#waiting.push({ name: '', frames: message });
      return;
    }
    const slot = { name: message.toString('latin1', 1), frames: undefined };
    this.#waiting.push(slot);
    this.#unfetched.push(slot);
    if (this.#fetches < FETCHES_MAX) this.#fetchAll().catch(this.fail);
  }

  async #fetchAll(): Promise<void> {
    this.#fetches += 1;
    for (let slot = this.#unfetched.shift(); slot !== undefined; slot = this.#unfetched.shift()) {
      slot.frames = await this.fetch(slot.name);
      while (this.#waiting.peek()?.frames !== undefined) this.deliver(this.#waiting.shift()!.frames!);
    }
    this.#fetches -= 1;
  }
}
