/** The jobs that wait for the end of a run that they have replaced. A run is identified by the token of its lease. */
export class Replacements {
  readonly #tokens = new Map<number, number>();
  readonly #slots = new Map<number, number>();

  /** The run that this job waits for. */
  tokenOf(slot: number): number | undefined {
    return this.#tokens.size === 0 ? undefined : this.#tokens.get(slot);
  }

  /** The job that waits for this run. */
  slotOf(token: number): number | undefined {
    return this.#slots.get(token);
  }

  set(slot: number, token: number | undefined): void {
    const previous = this.tokenOf(slot);
    if (previous !== undefined) {
      this.#tokens.delete(slot);
      // A replay may read a job before the removal of the one that it has replaced.
      if (this.#slots.get(previous) === slot) this.#slots.delete(previous);
    }
    if (token === undefined) return;
    this.#tokens.set(slot, token);
    this.#slots.set(token, slot);
  }

  /** For a replay. A journal may record the end of a lease without a new entry for the job that waited for it. */
  keepOnly(isLeased: (token: number) => boolean): number[] {
    const freed = [...this.#tokens].filter(([, token]) => !isLeased(token)).map(([slot]) => slot);
    for (const slot of freed) this.set(slot, undefined);
    return freed;
  }
}
