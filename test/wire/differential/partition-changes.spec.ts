import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { ZERO_UUID, type NodeId, type Uuid } from '@trunkline/kernel';
import {
  changePartition,
  type LeaderRecoveryState,
  type PartitionImage,
  type PartitionUpdate,
} from '@trunkline/broker-metadata';
import { SimRandom, apacheKafkaJars, describeUnless, whyLeftOut } from '@trunkline/test-support';

const jars = apacheKafkaJars();
const skipReason =
  jars === undefined
    ? 'the Apache Kafka jars are missing: run npm run kafka:jars'
    : whyLeftOut('Apache Kafka', '4.3.1');
const SEED = Number(process.env['SEED'] ?? 1);
const CASES = 10_000;
const BROKERS = [1, 2, 3, 4, 5] as NodeId[];
const DIRECTORY = 'vfGtoePVQe6LnQmv1UZ9Zg' as Uuid;
/** The fields of a result, in order. */
const FIELDS = ['isr', 'elr', 'last leader', 'leader', 'recovery', 'replicas', 'adding', 'removing'] as const;

/** A possible partition state, the active brokers, and the requested update. */
interface Case {
  readonly partition: PartitionImage;
  readonly minIsr: number;
  readonly active: readonly NodeId[];
  readonly update: PartitionUpdate;
}

class Cases {
  readonly #random = new SimRandom(SEED);

  one(isMoving: boolean): Case {
    const replicas = this.#shuffled(BROKERS).slice(0, 1 + this.#random.below(4));
    const wantedMinIsr = 1 + this.#random.below(3);
    const isr = this.#random.below(4) === 0 ? [] : this.#shuffled(this.#some(replicas, 60));
    const leader = isr[this.#random.below(Math.max(1, isr.length))] ?? (-1 as NodeId);
    const others = this.#shuffled(this.#some(replicas, 50)).filter((id) => !isr.includes(id));
    const adding = isMoving ? this.#some(replicas, 30) : [];
    const staying = replicas.filter((id) => !adding.includes(id));
    // Kafka is given the effective minimum, for which we do not count the replicas that are being added.
    const minIsr = Math.max(1, Math.min(wantedMinIsr, staying.length));
    const partition: PartitionImage = {
      index: 0,
      replicas,
      isr,
      elr: others.slice(0, Math.max(0, minIsr - isr.length)),
      lastKnownElr: leader === -1 ? this.#shuffled(replicas).slice(0, 1) : [],
      leader,
      leaderRecoveryState: isr.length === 1 && this.#random.below(5) === 0 ? 1 : 0,
      addingReplicas: adding,
      removingReplicas: isMoving ? this.#some(staying, 40) : [],
      leaderEpoch: 5,
      partitionEpoch: 9,
      directories: replicas.map(() => DIRECTORY),
    };
    return { partition, minIsr, ...this.#request(partition) };
  }

  #request({ replicas, isr, leader }: PartitionImage): Pick<Case, 'active' | 'update'> {
    const election = (['online', 'preferred', 'unclean'] as const)[this.#random.below(3)] ?? 'online';
    const active = this.#some(BROKERS, 65);
    const [removed = leader] = this.#shuffled(replicas);
    const without = { active: active.filter((id) => id !== removed), isr: isr.filter((id) => id !== removed) };
    switch (this.#random.below(4)) {
      case 0:
        return { active: without.active, update: { isr: without.isr, election } };
      case 1:
        return { active: without.active, update: { isr: without.isr, unclean: new Set([removed]), election } };
      case 2: {
        if (leader === -1) return { active, update: { election } };
        const proposed = [leader, ...this.#some(replicas, 50).filter((id) => id !== leader)];
        // The leader that requests an ISR change is active.
        return {
          active: [...new Set([...active, leader])],
          update: { isr: proposed, leaderRecoveryState: 0, election },
        };
      }
      default:
        return { active, update: { election } };
    }
  }

  #some<T>(values: readonly T[], percent: number): readonly T[] {
    return values.filter(() => this.#random.chance(percent));
  }

  #shuffled<T>(values: readonly T[]): readonly T[] {
    const left = [...values];
    return values.flatMap(() => left.splice(this.#random.below(left.length), 1));
  }
}

function formatIds(ids: readonly number[] | undefined): string {
  if (ids === undefined) return '=';
  return ids.length === 0 ? '-' : ids.join();
}

function lineOf({ partition, minIsr, active, update }: Case): string {
  const { replicas, isr, elr, lastKnownElr, leader, leaderRecoveryState, addingReplicas, removingReplicas } = partition;
  const state = [
    formatIds(replicas),
    formatIds(isr),
    formatIds(elr),
    formatIds(lastKnownElr),
    leader,
    leaderRecoveryState,
  ];
  const around = [formatIds(addingReplicas), formatIds(removingReplicas), minIsr, formatIds(active)];
  const unclean = update.unclean && [...update.unclean];
  return [
    ...state,
    ...around,
    formatIds(update.isr),
    update.leaderRecoveryState ?? '=',
    formatIds(unclean),
    update.election,
  ].join(' ');
}

function ours({ partition, minIsr, active, update }: Case): readonly string[] {
  // With equal logs, an unclean election takes the first live replica, as Kafka's does.
  const unranked = { ...update, ranking: [] };
  const change = changePartition(ZERO_UUID, partition, unranked, {
    minIsr,
    isActive: (id) => active.includes(id),
    hasDirectory: () => true,
    directoryOfNew: () => DIRECTORY,
  });
  const recovery: LeaderRecoveryState | undefined = change?.leaderRecoveryState;
  return [
    formatIds(change?.isr),
    formatIds(change?.eligibleLeaderReplicas),
    formatIds(change?.lastKnownElr),
    String(change?.leader ?? '='),
    String(recovery ?? '='),
    formatIds(change?.replicas),
    formatIds(change?.addingReplicas),
    formatIds(change?.removingReplicas),
  ];
}

/**
 * Normalises a result: sorts the ELR and treats an ELR that equals the current one as unchanged. It omits the last leader
 * of a partition that has an ISR but no leader, which cannot arise in a cluster: inactive brokers leave every ISR.
 */
function normalise(response: readonly string[], { partition }: Case): Readonly<Record<string, string>> {
  const fields = Object.fromEntries(FIELDS.map((name, index) => [name, response[index] ?? '=']));
  const isr = fields['isr'] === '=' ? formatIds(partition.isr) : fields['isr'];
  if (fields['leader'] === '-1' && isr !== '-') delete fields['last leader'];
  const sorted = (text: string): string => (text === '=' ? '=' : text.split(',').toSorted().join());
  const elr = sorted(fields['elr'] ?? '=');
  return { ...fields, elr: elr === sorted(formatIds(partition.elr)) ? '=' : elr };
}

/**
 * Drops removed replicas from the ELR. Kafka keeps a replica eligible after a completed reassignment removed it; our
 * controller does not.
 */
function withoutRemoved(response: readonly string[], { partition }: Case): readonly string[] {
  const [isr = '=', elr = '=', ...rest] = response;
  const replicas = rest[3] === '=' || rest[3] === undefined ? formatIds(partition.replicas) : rest[3];
  const left = elr === '=' ? partition.elr.map(String) : elr.split(',');
  const kept = left.filter((id) => replicas.split(',').includes(id));
  return [isr, kept.length === 0 ? '-' : kept.join(), ...rest];
}

describeUnless(skipReason, 'partition changes compared with Apache Kafka’s controller', () => {
  const kafkaResultsOf = (cases: readonly Case[]): readonly (readonly string[])[] => {
    const program = join(import.meta.dirname, 'controller', 'PartitionChanges.java');
    const input = `${cases.map(lineOf).join('\n')}\n`;
    const output = execFileSync('java', ['-cp', `${jars}/*`, program], { input, stdio: ['pipe', 'pipe', 'ignore'] });
    return output
      .toString()
      .trim()
      .split('\n')
      .map((line) => line.split(' '));
  };

  it('are identical for partitions without a reassignment', () => {
    const random = new Cases();
    const cases = Array.from({ length: CASES }, () => random.one(false));
    const theirs = kafkaResultsOf(cases);
    expect(theirs).toHaveLength(CASES);
    for (const [index, one] of cases.entries()) {
      expect({ input: lineOf(one), ...normalise(ours(one), one) }).toEqual({
        input: lineOf(one),
        ...normalise(theirs[index] ?? [], one),
      });
    }
  });

  it('are identical during a reassignment, except where our controller completes it later', () => {
    const random = new Cases();
    const cases = Array.from({ length: CASES }, () => random.one(true));
    const theirs = kafkaResultsOf(cases);
    let later = 0;
    for (const [index, one] of cases.entries()) {
      const [mine, kafkas] = [ours(one), theirs[index] ?? []];
      if (kafkas[5] !== '=' && mine[5] === '=') later += 1;
      else {
        const [left, right] = [withoutRemoved(mine, one), withoutRemoved(kafkas, one)];
        expect({ input: lineOf(one), ...normalise(left, one) }).toEqual({
          input: lineOf(one),
          ...normalise(right, one),
        });
      }
    }
    expect(later).toBeLessThan(CASES / 20);
  });
});
