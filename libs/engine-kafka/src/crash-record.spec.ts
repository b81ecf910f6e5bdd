import { expect, it } from '@jest/globals';
import { type CrashRecord, MAX_RECORDED_OFFSETS, countCrashes } from '@trunkline/bus/engine';
import { decodeCrashRecord, encodeCrashRecord } from './crash-record.js';

/** offset.metadata.max.bytes */
const METADATA_MAX = 4_096;

it('round-trips through its text form', () => {
  const record: CrashRecord = { holder: 'aB3-_', begun: [50, 53], crashes: new Map([[50, 2]]) };
  expect(encodeCrashRecord(record)).toBe('trunkline holder=aB3-_ begun=50,53 deaths=50:2');
  for (const each of [
    record,
    { begun: [], crashes: new Map([[7, 1]]) },
    { holder: 'a', begun: [], crashes: new Map() },
    { crashedAtMs: 1_800_000_000_000, begun: [], crashes: new Map([[7, 1]]) },
  ]) {
    expect(decodeCrashRecord(encodeCrashRecord(each))).toEqual(each);
  }
});

it('is encoded as an empty string if it is empty', () => {
  expect(encodeCrashRecord({ begun: [], crashes: new Map() })).toBe('');
});

it('always fits in the commit metadata', () => {
  const offsets = Array.from({ length: 1_000 }, (_, index) => Number.MAX_SAFE_INTEGER - index);
  const text = encodeCrashRecord({
    holder: 'x'.repeat(22),
    begun: offsets,
    crashes: new Map(offsets.map((offset) => [offset, 5])),
  });
  expect(text.length).toBeLessThan(METADATA_MAX);
  expect(decodeCrashRecord(text).begun).toEqual(offsets.slice(0, MAX_RECORDED_OFFSETS));
  expect(decodeCrashRecord(text).crashes.size).toBe(MAX_RECORDED_OFFSETS);
});

it.each(['', 'by hand', 'trunkline holder=', 'trunkline begun=1;2', '{"trunkline":1}'])(
  'ignores foreign or malformed metadata: %j',
  (metadata) => {
    expect(decodeCrashRecord(metadata)).toEqual({ begun: [], crashes: new Map() });
  },
);

it('counts a crash for each started message if the owner did not release the partition', () => {
  const { wasGraceful, crashes } = countCrashes(
    decodeCrashRecord('trunkline holder=one begun=50,53 deaths=50:2,60:1'),
    'two',
  );
  expect(wasGraceful).toBe(false);
  expect(encodeCrashRecord({ begun: [], crashes })).toBe('trunkline deaths=50:3,60:1,53:1');
});

it('counts no crash after a graceful release, or if the owner is the same process', () => {
  const crashes = new Map([[50, 2]]);
  expect(countCrashes({ begun: [], crashes }, 'two')).toEqual({ wasGraceful: true, crashes });
  expect(countCrashes({ holder: 'two', begun: [50], crashes }, 'two')).toEqual({ wasGraceful: true, crashes });
});
