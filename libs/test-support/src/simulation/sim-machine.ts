/** A simulated machine. It runs one process at a time. */
export class SimMachine {
  /** The incarnation number of its current or last process. */
  life = 0;
  isPowered = true;
  /** While true, connections are refused as if nothing were listening. */
  refuses = false;
  /** While true, its process neither sends nor receives. Its connections stay open. */
  isPaused = false;
  /** Whether `reset` discards undelivered bytes, as on plain TCP. Otherwise it acts like `destroy`, as with TLS. */
  canReset = false;
  readonly #killedIncarnations = new Set<number>();

  constructor(readonly name: string) {}

  /** Whether this incarnation exited while the operating system kept running. */
  diedLoudly(life: number): boolean {
    return this.#killedIncarnations.has(life);
  }

  end(wasKilled: boolean): void {
    if (wasKilled) this.#killedIncarnations.add(this.life);
    this.life += 1;
    this.isPowered = wasKilled;
  }
}
