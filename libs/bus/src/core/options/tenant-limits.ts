/** The jobs of a tenant start evenly spaced, `perMs / count` apart, in all processes together. */
export interface TenantRate {
  /** How many jobs start in `perMs`, evenly spaced: 1 to 100,000. */
  readonly count: number;
  /** The period in which `count` jobs start: 1 ms to one day. */
  readonly perMs: number;
}

/** The limits of each tenant that has none of its own. They need the job store, and do not apply to jobs without a tenant. */
export interface TenantLimitOptions {
  /** How many jobs of one tenant run concurrently, in all processes together: 1 to 100,000. Default: no limit. */
  readonly tenantConcurrency?: number;
  /** How often the jobs of one tenant start. Default: no limit. */
  readonly tenantRate?: TenantRate;
}

export const TENANT_LIMIT_NAMES = ['tenantConcurrency', 'tenantRate'] as const;
