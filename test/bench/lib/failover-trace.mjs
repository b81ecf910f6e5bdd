// Prints the nodes' log lines and the client's events during a failover, in time order.

/** The trace includes this much time before and after the failover, to show its cause and its end. */
const MARGIN_MS = 50;
const MAX_LINE_LENGTH = 220;

/** `fromMs` and `fromAtMs` are the same instant, on the monotonic clock and on the wall clock that the logs use. */
export function printTrace(nodes, { description, fromMs, fromAtMs, untilMs, sends }) {
  const tookMs = untilMs - fromMs;
  const entries = [{ ms: tookMs, source: 'client', line: 'acknowledged by the new leader' }];
  for (const { atMs, description: line } of sends.events) entries.push({ ms: atMs - fromMs, source: 'client', line });
  for (const id of nodes.ids) {
    for (const line of nodes.lines(id)) {
      const time = /^(\d{4}-\S+Z) (.*)$/.exec(line);
      if (time !== null) entries.push({ ms: Date.parse(time[1]) - fromAtMs, source: `node ${id}`, line: time[2] });
    }
  }
  console.log(`${description}: ${Math.round(tookMs)} ms`);
  const printed = new Set();
  for (const { ms, source, line } of entries.toSorted((a, b) => a.ms - b.ms)) {
    if (ms < -MARGIN_MS || ms > tookMs + MARGIN_MS) continue;
    if (source === 'client' && printed.has(line)) continue; // The client retries every few milliseconds.
    printed.add(line);
    console.log(`  ${ms.toFixed(0).padStart(6)} ms ${source}: ${line.slice(0, MAX_LINE_LENGTH)}`);
  }
}
