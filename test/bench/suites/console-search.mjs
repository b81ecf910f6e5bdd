// Searches a topic of 1 million orders through the API of `trunkline console`, against a plain consumer that reads and
// parses the same topic. Each run starts a new console, so its first search is also its first use of that code.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { median, nowMs, peakResidentMb, runRole } from '../lib/measure.mjs';
import { startBroker } from '../lib/servers.mjs';

const COUNT = 1_000_000;
const CLI = fileURLToPath(new URL('../../../apps/cli/bin/trunkline.js', import.meta.url));
const PEER = 'a consumer of the whole topic';

/** Runs a search, continuing it if it stops at its budget before any match. */
async function search(loginUrl, field, expected) {
  const { origin, searchParams } = new URL(loginUrl);
  const headers = { authorization: `Bearer ${searchParams.get('token')}` };
  const startedMs = nowMs();
  let [firstMs, matches, last] = [undefined, 0, undefined];
  do {
    const query = new URLSearchParams({ channel: 'orders', field, cursor: last?.cursor ?? '' });
    const response = await fetch(`${origin}/api/messages/search?${query}`, { headers });
    if (!response.ok) throw new Error(`the search failed: ${await response.text()}`);
    let partial = '';
    for await (const text of response.body.pipeThrough(new TextDecoderStream())) {
      const events = (partial + text).split('\n\n');
      partial = events.pop();
      for (const event of events.filter((each) => each.startsWith('data: '))) {
        last = JSON.parse(event.slice('data: '.length));
        matches += last.matches.length;
        if (matches > 0) firstMs ??= nowMs() - startedMs;
      }
    }
  } while (last.stop === 'time');
  if (matches !== expected) throw new Error(`${field} had ${matches} matches instead of ${expected}`);
  return { firstMs, totalMs: nowMs() - startedMs };
}

async function measureConsole(port) {
  const argv = [CLI, 'console', '--brokers', `127.0.0.1:${port}`, '--port', '0'];
  const child = spawn(process.execPath, argv, { stdio: ['ignore', 'pipe', 'inherit'] });
  const kill = () => child.kill('SIGKILL');
  const exited = once(child, 'exit');
  process.once('exit', kill);
  try {
    const [line] = await Promise.race([once(createInterface(child.stdout), 'line'), exited]);
    if (typeof line !== 'string') throw new Error('the console exited before it was ready');
    const loginUrl = line.replace('ready ', '');
    const common = await search(loginUrl, 'state=refunded', 50);
    const old = await search(loginUrl, 'id=order-7', 1);
    // Every batch contains these bytes, so each payload is parsed.
    const parsed = await search(loginUrl, 'state=anvil', 0);
    const peakMb = peakResidentMb(child.pid);
    return { commonMs: common.firstMs, oldMs: old.totalMs, parsedMs: parsed.totalMs, peakMb };
  } finally {
    kill();
    process.off('exit', kill);
    await exited;
  }
}

export async function consoleSearchSuite(report, runs) {
  const broker = await startBroker('os');
  try {
    const role = (action) => runRole('console-search.mjs', { port: broker.port, action, count: COUNT });
    await role('fill');
    const results = [];
    for (let run = 0; run < runs; run++)
      results.push({ ...(await measureConsole(broker.port)), peer: await role('consume') });
    const of = (pick) => median(results.map(pick));
    const time = { unit: 'ms', yardstickName: PEER, yardstick: of(({ peer }) => peer.ms) };
    const first = {
      name: 'search 1 million messages: first matches',
      unit: 'ms',
      ours: of(({ commonMs }) => commonMs),
    };
    report.add({ ...first, ...time });
    report.add({ ...first, yardstickName: 'limit', yardstick: 1_000, goal: { atMost: 1 } });
    report.add({ name: 'full scan for one old match', ours: of(({ oldMs }) => oldMs), ...time, goal: { atMost: 1 } });
    report.add({ name: 'full scan that parses every payload', ours: of(({ parsedMs }) => parsedMs), ...time });
    const memory = { name: 'peak memory of the console', unit: 'MB', ours: of(({ peakMb }) => peakMb) };
    report.add({ ...memory, yardstickName: PEER, yardstick: of(({ peer }) => peer.peakMb) });
    report.add({ ...memory, yardstickName: 'limit', yardstick: 200, goal: { atMost: 1 } });
  } finally {
    await broker.stop();
  }
}
