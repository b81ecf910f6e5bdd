import { describe, expect, it } from '@jest/globals';
import { offset } from '@trunkline/kernel';
import { ClusterModel } from '../../test/cluster-model.js';
import { plain } from '../../test/plain.js';
import { emptyImage, stepImage } from '../image/image-loader.js';
import { decodeRecord, encodeRecord } from '../storage/record-codec.js';
import { recordsOf } from '../storage/snapshot.js';

const SEEDS = Number(process.env['RUNS'] ?? 60);
const FIRST_SEED = Number(process.env['SEED'] ?? 1);
const STEPS = 250;

function simulate(seed: number): ClusterModel {
  const model = new ClusterModel(seed);
  for (let step = 0; step < STEPS; step++) model.step();
  return model;
}

describe('a controller whose brokers start, stop and lose data', () => {
  it('never cleanly elects a replica that lacks committed records, and restores every ISR once faults stop', () => {
    const total = { writes: 0, elections: 0, unclean: 0, refused: 0 };
    for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
      try {
        const model = simulate(seed);
        model.stabilise();
        for (const name of Object.keys(total) as (keyof typeof total)[]) total[name] += model.counts[name];
      } catch (cause) {
        throw new Error(`SEED=${seed} RUNS=1 replays it: ${String(cause)}`, { cause });
      }
    }
    expect(total.writes).toBeGreaterThan(SEEDS * 20);
    expect(total.elections).toBeGreaterThan(SEEDS * 5);
    expect(total.unclean).toBeGreaterThan(0);
  });

  it('reaches the same image from encoded records and from a snapshot', () => {
    const { image, records } = simulate(FIRST_SEED).fixture;
    expect(records.map((record) => decodeRecord(encodeRecord(record)))).toEqual(records);
    const snapshot = stepImage(emptyImage('cluster'), [...recordsOf(image)], offset(0)).image;
    expect(plain(snapshot)).toEqual(plain(image));
    expect(plain(stepImage(emptyImage('cluster'), records, offset(0)).image)).toEqual(plain(image));
  });

  it('is deterministic for a seed', () => {
    expect(simulate(FIRST_SEED).fixture.records).toEqual(simulate(FIRST_SEED).fixture.records);
  });
});
