import { parentPort } from 'node:worker_threads';
import { SIMULATIONS, type SimulationName } from '../simulations.js';

interface RunRequest {
  readonly simulation: SimulationName;
  readonly seed: number;
  readonly steps?: number;
  /** Whether the result should include the trace. */
  readonly trace: boolean;
}

// Dead letters store stack traces, so a run would otherwise depend on the path of the bundle.
Error.prepareStackTrace = (error, frames) =>
  [String(error), ...frames.map((frame) => `${frame.getTypeName() ?? ''}.${frame.getFunctionName()}`)].join(
    '\n    at ',
  );

/** Runs one seed for each message from `worker-pool.mjs`. */
parentPort?.on('message', ({ simulation, seed, steps = SIMULATIONS[simulation].steps, trace }: RunRequest) => {
  void SIMULATIONS[simulation].run({ seed, steps }).then(({ lines, ...result }) => {
    parentPort?.postMessage({ ...result, lines: trace ? lines() : [] });
  });
});
