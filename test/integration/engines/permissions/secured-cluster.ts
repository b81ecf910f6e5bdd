import { expect } from '@jest/globals';
import type { AclBinding } from '@trunkline/kafka-client';
import { type KafkaEngine, kafka } from '@trunkline/engine-kafka';
import { until } from '@trunkline/test-support';
import type { RunningBroker } from '../../../conformance/client/brokers.js';

export const TRIALS_MAX = 400;
export const WAIT_MS = 60_000;

export type Right = Pick<AclBinding, 'resourceType' | 'resourceName' | 'patternType' | 'operation'>;

/** A secured broker and an operator's connection to it. */
export class SecuredCluster {
  #trials = 0;
  readonly operator: KafkaEngine;

  constructor(
    readonly server: RunningBroker,
    readonly brokerType: 'kafka' | 'trunkline',
  ) {
    this.operator = this.engine('admin');
  }

  get admin() {
    return this.operator.native().admin();
  }

  engine(username: string, jobStore = true): KafkaEngine {
    const sasl = { mechanism: 'PLAIN', username, password: 'pw' } as const;
    const options = { partitions: 1, heartbeatMs: 300, connectTimeoutMs: WAIT_MS, createTopics: false };
    return kafka({ brokers: [this.server.bootstrap], sasl, jobStore, ...options });
  }

  nextPrefix(): string {
    expect(this.#trials).toBeLessThan(TRIALS_MAX); // An unknown user would look like a missing right.
    return `t${this.#trials++}.`;
  }

  async grant(user: string, rights: readonly Right[]): Promise<void> {
    if (rights.length === 0) return;
    const entry = { principal: `User:${user}`, host: '*', permission: 'allow' } as const;
    const before = (await this.admin.acls.describe(entry)).length;
    (await this.admin.acls.create(rights.map((right) => ({ ...right, ...entry })))).check();
    await until(
      'the ACLs apply',
      async () => (await this.admin.acls.describe(entry)).length === before + rights.length,
      WAIT_MS,
    );
  }

  async close(): Promise<void> {
    await this.operator.close();
    await this.server.close();
  }
}
