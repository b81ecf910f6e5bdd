import { expect, it } from '@jest/globals';
import { add, at, claim } from '../../test/machine-helpers.js';
import { JOB_LIMITS, JobMachine } from '../index.js';

it("keeps and relocates the handles of a forgotten job until its watcher's hold expires", () => {
  const machine = new JobMachine();
  machine.setRetention({ keepFinishedMs: 0, keepFinishedCount: 0 });
  add(machine, { id: 'a' });
  const seen = { offset: machine.report('a')!.job.offset, outputs: 0 };
  const { token } = claim(machine)[0]!;
  machine.emit(token, 0, [{ value: 10, bytes: 1 }]);
  machine.settle({ kind: 'complete', token, result: 11 }, at(0));
  expect({ job: machine.lookup('a'), handles: machine.handlesBefore(20) }).toEqual({ handles: [10, 11] });
  machine.relocate(new Map([[10, 20]]).set(11, 21));
  expect(machine.report('a', seen)).toMatchObject({
    job: { state: 'completed', result: 21 },
    outputs: [{ value: 20 }],
  });
  for (const ms of [0, JOB_LIMITS.watchHoldMs]) machine.advance(at(ms));
  expect({ report: machine.report('a', seen), handles: machine.handlesBefore(Infinity) }).toEqual({ handles: [] });
});
