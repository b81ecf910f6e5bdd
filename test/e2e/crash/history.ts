/** The offset at which a record was acknowledged. */
export interface Acknowledged {
  readonly sequence: number;
  readonly offset: number;
}

/**
 * Returns a message for each anomaly in a partition.
 *
 * The producer wrote the values 0, 1, 2, … once each, in order. `log` holds the values that a reader found, by offset.
 * Every acknowledged value must occur once, at its acknowledged offset. Unacknowledged values may be missing, but only
 * from the end, and must not be duplicated or reordered.
 */
export function findAnomalies(acknowledged: readonly Acknowledged[], log: ReadonlyMap<number, number>): string[] {
  const anomalies: string[] = [];
  const offsetOf = new Map<number, number>();
  let last = -1;
  for (const [offset, sequence] of [...log].sort(([a], [b]) => a - b)) {
    const earlier = offsetOf.get(sequence);
    if (earlier !== undefined) anomalies.push(`duplicate: ${sequence} is at offsets ${earlier} and ${offset}`);
    else if (sequence < last) anomalies.push(`out of order: ${sequence} at offset ${offset} follows ${last}`);
    else if (sequence > last + 1) anomalies.push(`gap: ${sequence} at offset ${offset} follows ${last}`);
    offsetOf.set(sequence, offset);
    last = Math.max(last, sequence);
  }
  for (const { sequence, offset } of acknowledged) {
    const found = log.get(offset);
    if (!offsetOf.has(sequence)) anomalies.push(`lost: ${sequence} was acknowledged at offset ${offset}`);
    else if (found !== sequence)
      anomalies.push(`moved: ${sequence} was acknowledged at offset ${offset}, which holds ${found}`);
  }
  return anomalies;
}
