/** Earlier names of the `memory` options. The deprecated method `EmbeddedCluster.whole` stays in its class. */
export interface DeprecatedMemoryLimits {
  /** @deprecated Use `maxBytes`. */
  readonly bytesMax?: number;
}
