// The steps of a queue's move to the job store, at which a worker of the last release can kill itself.

const isImport = ({ headers }) => headers.has('tl-job-history');
const isCopy = ({ headers, dedupe }) => dedupe !== undefined && !headers.has('tl-job-id');

/** For each step: the object and method that perform it, and which of their calls count. */
const STEPS = {
  'after the hold': (moves) => ({ target: moves, method: 'hold' }),
  'before the store takes the queue': (moves) => ({ target: moves, method: 'take', isBefore: true }),
  'after the store has taken the queue': (moves) => ({ target: moves, method: 'take' }),
  'during the import': (_, engine) => ({ target: engine, method: 'publish', counts: (sent) => sent.some(isImport) }),
  'before the import is confirmed': (moves) => ({ target: moves, method: 'finish', isBefore: true, counts: isTracked }),
  'after the import is confirmed': (moves) => ({ target: moves, method: 'finish', counts: isTracked }),
  'after it has copied a delayed job': (_, engine) => ({
    target: engine,
    method: 'publish',
    counts: (sent) => sent.some(isCopy),
  }),
};

export const STEP_NAMES = Object.keys(STEPS);

function isTracked(queue) {
  return queue.startsWith('tracked');
}

export function killAt(engine, step) {
  const { target, method, isBefore, counts = () => true } = STEPS[step](engine.capabilities.jobs.moves, engine);
  const original = target[method].bind(target);
  const kill = () =>
    new Promise(() => process.send({ record: { kind: 'killed', step } }, () => process.kill(process.pid, 'SIGKILL')));
  target[method] = async (first, ...others) => {
    if (isBefore && counts(first)) await kill();
    const result = await original(first, ...others);
    if (result !== false && counts(first)) await kill();
    return result;
  };
}
