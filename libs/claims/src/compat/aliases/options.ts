/** The former names of the options of `claimCheck`. */
export interface DeprecatedClaimOptions {
  /** @deprecated Use `thresholdBytes`. */
  readonly overBytes?: number;
  /** @deprecated Use `maxPayloadBytes`. */
  readonly bytesMax?: number;
  /** @deprecated Use `retentionMs`. */
  readonly keepMs?: number;
}

const FORMER_NAMES = { thresholdBytes: 'overBytes', maxPayloadBytes: 'bytesMax', retentionMs: 'keepMs' } as const;

/** Returns the name under which the user has set an option. The former name takes precedence. */
export function nameInUse<Name extends keyof typeof FORMER_NAMES>(
  options: DeprecatedClaimOptions,
  name: Name,
): Name | keyof DeprecatedClaimOptions {
  return options[FORMER_NAMES[name]] === undefined ? name : FORMER_NAMES[name];
}
