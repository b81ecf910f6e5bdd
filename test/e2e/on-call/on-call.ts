// Stages incidents beside healthy situations under a real Prometheus, with the shipped rules and shortened waits.
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { busInternals } from '@trunkline/bus/internal';
import * as healthy from './healthy.js';
import { DECLARED, INCIDENTS as LOUD_INCIDENTS, type Incident, SECRET, stageIncidents } from './incidents.js';
import { DASHBOARD_FILE } from './prometheus.js';
import { QUIET_INCIDENTS, stageQuietIncidents } from './quiet-incidents.js';
import { replay } from './replay.js';
import { type Engine, Stage, type View } from './stage.js';

const INCIDENTS = [...LOUD_INCIDENTS, ...QUIET_INCIDENTS];
const VIEWS: readonly View[] = ['both', 'console', 'services'];
/** The longest shortened wait is under four minutes. */
const INCIDENTS_MS = 420_000;
const STEP_MS = 150_000;

type Alerts = Record<View, string[]>;

const requiredBy = ({ alerts, withoutConsole = alerts }: Incident, view: View) =>
  view === 'services' ? withoutConsole : alerts;
const afterLoss = () => ['MessagesMissed audit.ledger'];
const inOutage = (view: View) => [view === 'services' ? 'ServiceDown search' : 'ServerUnreachable <engine>'];

/** Resolves with the alerts so far, once the required ones have fired or the time is over. The tests judge them. */
async function firedAlerts(stage: Stage, required: (view: View) => readonly string[], limitMs: number) {
  const untilMs = performance.now() + limitMs;
  const engine = busInternals(stage.shop).connection.engine.name;
  for (const fired = {} as Alerts; ; await sleep(5_000)) {
    for (const view of VIEWS)
      fired[view] = (await stage.prometheus[view].fired()).map((alert) => alert.replace(` ${engine}`, ' <engine>'));
    const isComplete = VIEWS.every((view) => required(view).every((alert) => fired[view].includes(alert)));
    if (isComplete || performance.now() > untilMs) return fired;
  }
}

/** The titles of the dashboard's panels that have a query without a result. Rejects if a query is invalid. */
async function emptyPanels({ prometheus }: Stage, view: View, env = '.*'): Promise<string[]> {
  const { panels } = JSON.parse(readFileSync(DASHBOARD_FILE, 'utf8'));
  const empty = new Set<string>();
  for (const { title, targets } of panels) {
    for (const { expr } of targets) {
      const query = expr.replaceAll('$__rate_interval', '1m').replaceAll('$env', env);
      if ((await prometheus[view].query(query)).length === 0) empty.add(title);
    }
  }
  return [...empty];
}

async function run(stage: Stage) {
  await stage.open([...DECLARED, ...healthy.DECLARED]);
  const deploy = await healthy.stageHealthy(stage);
  const deleteEvents = await stageIncidents(stage);
  await stageQuietIncidents(stage);
  await stage.startMonitoring();
  const startedMs = performance.now();
  await sleep(30_000).then(deploy);
  // A hung schedule is reported as a stall for its first five minutes.
  await sleep(120_000 - (performance.now() - startedMs));
  const { problems } = await stage.overview();
  const scrape = await (await fetch(stage.metricsUrl)).text();
  // The replay has its own server, and uses the time in which this stage only waits.
  const [incidents, replayed] = await Promise.all([
    firedAlerts(stage, (view) => INCIDENTS.flatMap((each) => requiredBy(each, view)), INCIDENTS_MS),
    replay(stage.engine).catch((error: Error) => error.stack),
  ]);
  const emptyForOtherEnv = await emptyPanels(stage, 'both', 'staging');
  const panels = { both: await emptyPanels(stage, 'both'), services: await emptyPanels(stage, 'services') };
  await deleteEvents();
  const loss = await firedAlerts(stage, afterLoss, STEP_MS);
  await stage.server.kill();
  const outage = await firedAlerts(stage, inOutage, STEP_MS);
  const failures = (await Promise.all(VIEWS.map((view) => stage.prometheus[view].failures()))).flat();
  await stage.server.start();
  let recovered = '';
  for (const untilMs = performance.now() + STEP_MS; performance.now() < untilMs; await sleep(2_000)) {
    recovered = await (await fetch(stage.metricsUrl)).text();
    if (recovered.includes('trunkline_console_up 1')) break;
  }
  const listed = problems.map(({ kind, subject }) => `${kind} ${subject}`);
  return { listed, scrape, incidents, replayed, panels, emptyForOtherEnv, loss, outage, failures, recovered };
}

type Result = Awaited<ReturnType<typeof run>>;

export function testOnCall(engine: Engine): void {
  const stage = new Stage(engine);
  let result: Result;
  beforeAll(async () => void (result = await run(stage)), 1_500_000);
  afterAll(() => stage.close(), 120_000);

  it.each(INCIDENTS)('the overview names it when $name', ({ problems }) => {
    expect(problems.filter((problem) => !result.listed.includes(problem))).toEqual([]);
  });

  it('the overview also lists the healthy situations that it cannot tell from an incident', () => {
    expect(healthy.PROBLEMS.filter((problem) => !result.listed.includes(problem))).toEqual([]);
  });

  testAlerts(() => result);

  it('alerts on rejected sends, expired and postponed jobs, stopped tenants, a dropped schedule, a slow deploy and a crashed sender', () => {
    expect(result.replayed).toContain('SUCCESS');
  });

  it('evaluates every rule, and gets no series twice', () => {
    expect(result.failures).toEqual([]);
  });

  it('exports the state of a stopped service, and no payload, key or error text', () => {
    const { scrape } = result;
    expect(scrape).toContain('trunkline_console_group_members{messaging_consumer_group_name="visits.archive"} 0');
    expect(scrape).toContain('trunkline_console_open_dead_letters{messaging_consumer_group_name="invoices.workers"} 3');
    expect(scrape).not.toContain(SECRET);
  });

  it('exports again after the outage', () => {
    expect(result.recovered).toContain('trunkline_console_up 1');
  });

  it('has data for every panel, and without a console for all that do not need one', () => {
    expect(result.panels).toEqual({ both: [], services: ['Problems', 'Health', 'Members', 'Open dead letters'] });
  });

  it('has no data in any panel for another environment', () => {
    expect(result.emptyForOtherEnv).toHaveLength(JSON.parse(readFileSync(DASHBOARD_FILE, 'utf8')).panels.length);
  });
}

function testAlerts(result: () => Result): void {
  describe.each(VIEWS)('scraping %s', (view) => {
    it.each(INCIDENTS.filter((each) => requiredBy(each, view).length > 0))('alerts once when $name', (incident) => {
      const required = requiredBy(incident, view);
      expect(result().incidents[view].filter((alert) => required.includes(alert))).toEqual(required.toSorted());
    });

    it('raises no other alert, and so none for a healthy situation', () => {
      const expected = INCIDENTS.flatMap((each) => [...requiredBy(each, view), ...(each.optional ?? [])]);
      expect(result().loss[view].filter((alert) => ![...expected, ...afterLoss()].includes(alert))).toEqual([]);
    });

    it('alerts on missed messages only once they are deleted', () => {
      const missed = (alerts: Alerts) => alerts[view].filter((alert) => alert.startsWith('MessagesMissed'));
      expect({ before: missed(result().incidents), after: missed(result().loss) }).toEqual({
        before: [],
        after: afterLoss(),
      });
    });

    it('alerts when the server is down', () => {
      expect(result().outage[view]).toEqual(expect.arrayContaining(inOutage(view)));
    });
  });
}
