import type { TenantChange, TenantDefaults } from '@trunkline/job-store';
import { type DecodedJobCall, JOB_TENANT_SETTINGS } from '@trunkline/kafka-protocol';

type Body<Name extends keyof DecodedJobCall> = NonNullable<DecodedJobCall[Name]>;

export function tenantChangeOf(body: Body<'changeTenant'>): TenantChange {
  const removed = Object.fromEntries(
    JOB_TENANT_SETTINGS.flatMap((name, code) => (body.removes.includes(code) ? [[name, null]] : [])),
  );
  const { weight, holdMs, pause } = body;
  return {
    ...tenantDefaultsOf(body),
    weight: weight?.value,
    holdMs: holdMs?.value,
    isPaused: pause?.isPaused,
    ...removed,
  };
}

export function tenantDefaultsOf({ concurrency, rate }: Body<'tenantDefaults'>): TenantDefaults {
  return { concurrency: concurrency?.value, rate: rate ?? undefined };
}
