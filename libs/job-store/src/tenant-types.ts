import type { JobState } from './job-states.js';

/** Leases are spaced evenly, `perMs / count` apart. */
export interface TenantRate {
  readonly count: number;
  readonly perMs: number;
}

/** The limits of each named tenant that has none of its own. */
export interface TenantDefaults {
  /** The maximum number of its leases. */
  readonly concurrency?: number | undefined;
  readonly rate?: TenantRate | undefined;
}

/** Settings outlast their tenant's jobs. They are read when a job is leased, so they apply to a backlog. */
export interface TenantSettings extends TenantDefaults {
  /** An integer from 1 to `JOB_LIMITS.tenantWeightMax`. Default: 1. */
  readonly weight?: number | undefined;
  readonly isPaused?: boolean | undefined;
  /** It gets no lease before this time. Absent once it has passed. */
  readonly heldUntilMs?: number | undefined;
}

/** `null` removes a setting, and an absent one stays. */
export interface TenantChange {
  readonly concurrency?: number | null | undefined;
  readonly rate?: TenantRate | null | undefined;
  readonly weight?: number | null | undefined;
  readonly isPaused?: boolean | undefined;
  /** From now, by the store's clock. It never shortens a hold. */
  readonly holdMs?: number | null | undefined;
}

/** The store knows a named tenant while it has unfinished jobs, leases or settings. */
export interface TenantInfo {
  readonly name: string;
  readonly counts: Readonly<Record<Exclude<JobState, 'completed' | 'failed' | 'cancelled'>, number>>;
  readonly settings: TenantSettings;
}

/** A page of tenants or sets, by the UTF-8 bytes of their names. */
export interface NameQuery {
  /** At most `JOB_LIMITS.pageSizeMax`. */
  readonly limit: number;
  /** The last name of the previous page. */
  readonly after?: string | undefined;
}
