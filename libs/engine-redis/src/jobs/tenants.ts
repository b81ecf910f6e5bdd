import type { Page, StoredTenants } from '@trunkline/bus/engine';
import {
  type NameQuery,
  type TenantChange,
  type TenantDefaults,
  type TenantInfo,
  checkTenantChange,
  checkTenantDefaults,
} from '@trunkline/job-store';
import type { Packable, ValueReader } from '../message-pack.js';
import { pageArguments } from './arguments.js';
import type { JobPartition } from './job-partition.js';
import { readCounts, readPage } from './replies.js';

/** The named tenants of a queue of the store. */
export class RedisTenants implements StoredTenants {
  constructor(private readonly partition: JobPartition) {}

  async get(name: string): Promise<TenantInfo | undefined> {
    return readPage(await this.partition.request('read_tenants', [name]), readTenant).items[0];
  }

  async list(query: NameQuery): Promise<Page<TenantInfo>> {
    return readPage(await this.partition.request('read_tenants', pageArguments(query)), readTenant);
  }

  async change(name: string, change: TenantChange): Promise<boolean> {
    checkTenantChange(name, change);
    const result = await this.partition.requestDurably('change_tenant', [name, ...changeArguments(change)]);
    if (change.holdMs === null) await this.partition.removeInSteps('end_slowdown', [name]);
    return result.integer() === 1;
  }

  async setDefaults({ concurrency, rate }: TenantDefaults): Promise<void> {
    checkTenantDefaults({ concurrency, rate });
    await this.partition.requestDurably('change_tenant', ['', ...changeArguments({ concurrency, rate })]);
  }

  async eraseJobs(name: string): Promise<void> {
    await this.partition.removeInSteps('erase_jobs', [name]);
  }
}

/** The arguments of change_tenant.lua after the name. */
function changeArguments({ concurrency, rate, weight, isPaused, holdMs }: TenantChange): Packable[] {
  const paused = isPaused === undefined ? undefined : isPaused ? 1 : null;
  const values = [concurrency, rate && rate.count, rate && rate.perMs, weight, paused, holdMs];
  return values.map((value) => (value === undefined ? 0 : String(value ?? '')));
}

function readTenant(reader: ValueReader): TenantInfo {
  reader.count();
  const [name, counts, isPaused] = [reader.text(), readCounts(reader), reader.integer() === 1];
  const [concurrency, weight, count, perMs, heldUntilMs] = Array.from({ length: 5 }, () => Number(reader.text()));
  const settings = {
    ...(concurrency && { concurrency }),
    ...(count && perMs && { rate: { count, perMs } }),
    ...(weight && { weight }),
    ...(isPaused && { isPaused }),
    ...(heldUntilMs && { heldUntilMs }),
  };
  return { name, counts, settings };
}
