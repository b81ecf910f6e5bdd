import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort, until } from '@trunkline/test-support';
import { stringify } from 'yaml';

export const RULES_FILE = 'apps/console/deploy/service-alerts.yaml';
export const BROKER_RULES_FILE = 'apps/broker/deploy/prometheus-alerts.yaml';
export const DASHBOARD_FILE = 'apps/console/deploy/service-dashboard.json';
/** The rules' waits and windows, and their longest scrape interval of 30 s, are this many times shorter. Their thresholds are unchanged. */
export const SPEED = 4;
const UNIT_MS = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

export interface Target {
  readonly address: string;
  readonly path: string;
}

export interface Series {
  readonly metric: Record<string, string>;
  readonly value: [number, string];
}

function shortenedRules(): string {
  return readFileSync(RULES_FILE, 'utf8').replaceAll(
    /(?<=for: |offset |\[)(\d+)([smhd])\b/g,
    (_, count: string, unit: keyof typeof UNIT_MS) => `${(Number(count) * UNIT_MS[unit]) / SPEED}ms`,
  );
}

/** Starts a Prometheus that scrapes the targets and evaluates the shipped rules. */
export async function startPrometheus(targets: readonly Target[]) {
  const folder = mkdtempSync(join(tmpdir(), 'trunkline-prometheus-'));
  const interval = `${30_000 / SPEED}ms`;
  const static_configs = targets.map(({ address, path }) => ({
    targets: [address],
    labels: { __metrics_path__: path, instance: address + path },
  }));
  const config = {
    global: { scrape_interval: interval, evaluation_interval: interval },
    rule_files: ['rules.yaml'],
    scrape_configs: [{ job_name: 'bus', static_configs }],
  };
  writeFileSync(join(folder, 'rules.yaml'), shortenedRules());
  writeFileSync(join(folder, 'prometheus.yaml'), stringify(config));
  const address = `127.0.0.1:${await freePort()}`;
  const flags = ['--config.file=prometheus.yaml', '--storage.tsdb.path=data', `--web.listen-address=${address}`];
  const child = spawn('prometheus', flags, { cwd: folder, stdio: 'ignore' });
  await once(child, 'spawn');
  const closed = once(child, 'close');
  const query = async (text: string): Promise<Series[]> => {
    const response = await fetch(`http://${address}/api/v1/query?query=${encodeURIComponent(text)}`);
    if (!response.ok) throw new Error(`${text}: ${await response.text()}`);
    return ((await response.json()) as { data: { result: Series[] } }).data.result;
  };
  await until('Prometheus is ready', () => query('1'), 60_000);
  return {
    query,
    /** Every alert that has fired since the start, as `name subject`. A name that fired with two label sets is listed twice. */
    async fired() {
      const series = await query('max_over_time(ALERTS{alertstate="firing"}[1h])');
      return series.map(({ metric }) => `${metric['alertname']!.replace('Trunkline', '')} ${metric['subject']}`).sort();
    },
    /** The failed evaluations of rules, and the samples that were dropped because a scrape repeated a series. */
    async failures() {
      const text = await (await fetch(`http://${address}/metrics`)).text();
      return (
        text.match(/^prometheus_(rule_evaluation_failures|target_scrapes_sample_duplicate\w+)_total.* [1-9].*/gm) ?? []
      );
    },
    async close() {
      child.kill('SIGKILL');
      await closed;
      rmSync(folder, { recursive: true });
    },
  };
}

export type Prometheus = Awaited<ReturnType<typeof startPrometheus>>;
