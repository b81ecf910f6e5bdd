import { describe } from '@jest/globals';
import type { Kit } from '../kit.js';
import { describeChangedContracts } from './changed-contracts.js';
import { describeDroppedPayloads } from './dropped-payloads.js';
import { describeErasedSenders } from './erased-senders.js';
import { describeErasedTenants } from './erased-tenants.js';
import { describeFailingEndpoints } from './failing-endpoints.js';
import { describeJobAdmission } from './job-admission.js';
import { describeJobKinds } from './job-kinds.js';
import { describeJobOptions } from './job-options.js';
import { describeJobOutcomes } from './job-outcomes.js';
import { describeJobPacing } from './job-pacing.js';
import { describeJobReads } from './job-reads.js';
import { describeJobSets } from './job-sets.js';
import { describeKeyStalls } from './key-stalls.js';
import { describeLongJobs } from './long-jobs.js';
import { describeJobHistory } from './replays.js';
import { describeStoredRepairs } from './stored-repairs.js';
import { describeStoredSchedules } from './stored-schedules.js';
import { describeTenants } from './tenants.js';
import { describeStoredVersions } from './versions.js';

/** The features of queues that need the job store. */
export function describeJobFeatures(kit: Kit): void {
  describe('job features', () => {
    describeJobKinds(kit);
    describeJobOptions(kit);
    describeJobReads(kit);
    describeStoredRepairs(kit);
    describeJobAdmission(kit);
    describeJobPacing(kit);
    describeJobOutcomes(kit);
    describeJobSets(kit);
    describeLongJobs(kit);
    describeKeyStalls(kit);
    describeTenants(kit);
    describeErasedTenants(kit);
    describeErasedSenders(kit);
    describeDroppedPayloads(kit);
    describeFailingEndpoints(kit);
    describeJobHistory(kit);
    describeStoredSchedules(kit);
    describeChangedContracts(kit);
    describeStoredVersions(kit);
  });
}
