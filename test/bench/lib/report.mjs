// Each row holds Trunkline's result, a baseline ("yardstick") from the same run, their ratio and a goal.

/** Collects result rows and prints each one as it is added. */
export class Report {
  rows = [];

  /**
   * `goal` is `{ atLeast }` or `{ atMost }` and applies to `ours / yardstick`; a row without it is informational.
   * `yardstick` is undefined if the peer is not installed, and `ours` if only the peer was measured.
   */
  add({ name, unit, mode, ours = null, yardstickName, yardstick, goal }) {
    const ratio = yardstick === undefined || yardstick === 0 || ours === null ? null : ours / yardstick;
    const reached =
      goal === undefined || ratio === null ? null : 'atLeast' in goal ? ratio >= goal.atLeast : ratio <= goal.atMost;
    const row = {
      name,
      unit,
      mode: mode ?? null,
      ours,
      yardstick: yardstickName ?? null,
      yardstickValue: yardstick ?? null,
      ratio,
      goal: goal === undefined ? null : 'atLeast' in goal ? `>= ${goal.atLeast}` : `<= ${goal.atMost}`,
      reached,
    };
    this.rows.push(row);
    console.log(formatRow(row));
    return row;
  }

  get missed() {
    return this.rows.filter(({ reached }) => reached === false);
  }
}

const formatNumber = (value) =>
  value === null ? '-' : Math.abs(value) >= 1000 ? Math.round(value).toLocaleString('en') : value.toPrecision(3);

function formatRow({ name, unit, mode, ours, yardstick, yardstickValue, ratio, goal, reached }) {
  const label = `${name}${mode ? ` [${mode}]` : ''}`;
  const baseline =
    yardstick === null
      ? ''
      : `   ${yardstick}: ${yardstickValue === null ? 'not installed' : formatNumber(yardstickValue)}`;
  const verdict =
    ratio === null
      ? ''
      : `   ratio ${formatNumber(ratio)}${goal ? ` (goal ${goal}: ${reached ? 'reached' : 'MISSED'})` : ''}`;
  return `${label.padEnd(64)} ${formatNumber(ours).padStart(10)} ${unit}${baseline}${verdict}`;
}
