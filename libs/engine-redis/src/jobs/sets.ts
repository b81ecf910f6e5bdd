import type { Page, StoredSets } from '@trunkline/bus/engine';
import { type JobSetInfo, type NameQuery, checkSetName } from '@trunkline/job-store';
import type { ValueReader } from '../message-pack.js';
import { pageArguments } from './arguments.js';
import { readCounts, readPage } from './replies.js';
import type { QueuePartitions } from './queue-partitions.js';

const SET_STATES = ['open', 'sealed', 'ended'] as const;

/** The sets of a queue of the store. */
export class RedisSets implements StoredSets {
  constructor(private readonly partitions: QueuePartitions) {}

  async get(name: string): Promise<JobSetInfo | undefined> {
    return readPage(await this.partitions.first.request('read_sets', [name]), readSet).items[0];
  }

  async list(query: NameQuery): Promise<Page<JobSetInfo>> {
    return readPage(await this.partitions.first.request('read_sets', pageArguments(query)), readSet);
  }

  async cancel(name: string): Promise<number> {
    checkSetName(name);
    const count = await this.partitions.first.removeInSteps('cancel_set', [name]);
    this.partitions.freed(this.partitions.first, count);
    return count;
  }
}

function readSet(reader: ValueReader): JobSetInfo {
  reader.count();
  return {
    name: reader.text(),
    state: SET_STATES[reader.integer()]!,
    isCancelled: reader.integer() === 1,
    counts: readCounts(reader),
  };
}
