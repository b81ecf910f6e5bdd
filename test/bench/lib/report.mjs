// Each row holds Trunkline's result, a baseline ("yardstick") from the same run, their ratio and a goal.

/** Where `--documented` saves its rows, relative to the root of the repository. */
export const DOCUMENTED_FILE = '.bench/documented.json';

/** Collects result rows and prints each one as it is added. */
export class Report {
  rows = [];
  #print;

  /** `print` gets each row as a line of text and as an object. */
  constructor(print = (line) => console.log(line)) {
    this.#print = print;
  }

  /**
   * `goal` applies to `ours / yardstick`. It holds the required ratio as `atLeast` or `atMost`, and optionally a more
   * ambitious `aim`. An `aim` alone is an upper bound, and `aimAtLeast` a lower one. A row without a goal is informational.
   * `yardstick` is undefined if the peer is not installed, and `ours` if only the peer was measured.
   */
  add({ name, unit, mode, ours = null, yardstickName, yardstick, goal }) {
    const ratio = yardstick === undefined || yardstick === 0 || ours === null ? null : ours / yardstick;
    const isMinimum = (goal?.atLeast ?? goal?.aimAtLeast) !== undefined;
    const required = check(ratio, goal?.atLeast ?? goal?.atMost, isMinimum);
    const aim = check(ratio, goal?.aim ?? goal?.aimAtLeast, isMinimum);
    const row = {
      name,
      unit,
      mode: mode ?? null,
      ours,
      yardstick: yardstickName ?? null,
      yardstickValue: yardstick ?? null,
      ratio,
      goal: required.text,
      reached: required.reached,
      aim: aim.text,
      aimReached: aim.reached,
    };
    this.rows.push(row);
    this.#print(formatRow(row), row);
    return row;
  }

  get missed() {
    return this.rows.filter(({ reached }) => reached === false);
  }

  /** Counts the goals and aims that were reached, among those whose row has a ratio. */
  get summary() {
    const count = (field) => {
      const judged = this.rows.filter((row) => row[field] !== null);
      return `${judged.filter((row) => row[field]).length} of ${judged.length}`;
    };
    return `${count('reached')} required goals and ${count('aimReached')} aims reached`;
  }
}

/** Returns whether a peer or a suite can run. If there is a `reason` why not, prints it. */
export function isAvailable(name, reason) {
  if (reason !== undefined) console.log(`left out: ${name}: ${reason}`);
  return reason === undefined;
}

function check(ratio, bound, isMinimum) {
  if (bound === undefined) return { text: null, reached: null };
  const isReached = isMinimum ? ratio >= bound : ratio <= bound;
  return { text: `${isMinimum ? '>=' : '<='} ${bound}`, reached: ratio === null ? null : isReached };
}

const formatNumber = (value) =>
  value === null ? '-' : Math.abs(value) >= 1000 ? Math.round(value).toLocaleString('en') : value.toPrecision(3);

function formatRow({ name, unit, mode, ours, yardstick, yardstickValue, ratio, goal, reached, aim, aimReached }) {
  const label = `${name}${mode ? ` [${mode}]` : ''}`;
  const baseline =
    yardstick === null
      ? ''
      : `   ${yardstick}: ${yardstickValue === null ? 'not installed' : formatNumber(yardstickValue)}`;
  const verdicts = [
    ...(goal === null ? [] : [`required ${goal}: ${reached ? 'reached' : 'MISSED'}`]),
    ...(aim === null ? [] : [`aim ${aim}: ${aimReached ? 'reached' : 'not reached'}`]),
  ];
  const goals = verdicts.length === 0 ? '' : ` (${verdicts.join('; ')})`;
  const verdict = ratio === null ? '' : `   ratio ${formatNumber(ratio)}${goals}`;
  return `${label.padEnd(64)} ${formatNumber(ours).padStart(10)} ${unit}${baseline}${verdict}`;
}
