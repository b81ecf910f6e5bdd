/** The weight of the latest message in an average. */
const LATEST_WEIGHT = 0.05;
/** The number of remembered averages. Past it, the one that was changed longest ago is forgotten. */
const AVERAGES_MAX = 10_000;

/** The average cost of recent messages, for each tenant under each name of `rate.by`. */
export class AverageCosts {
  readonly #averages = new Map<string, number>();

  add(name: string, tenant: string | undefined, cost: number): void {
    const key = keyOf(name, tenant);
    const average = cost * LATEST_WEIGHT + (this.#averages.get(key) ?? cost) * (1 - LATEST_WEIGHT);
    this.#averages.delete(key);
    this.#averages.set(key, average);
    if (this.#averages.size > AVERAGES_MAX) this.#averages.delete(this.#averages.keys().next().value!);
  }

  of(name: string, tenant: string | undefined): number {
    return this.#averages.get(keyOf(name, tenant)) ?? 0;
  }
}

function keyOf(name: string, tenant = ''): string {
  return `${tenant.length}/${tenant}${name}`;
}
