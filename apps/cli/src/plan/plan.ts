import type { ResourcePlan } from '@trunkline/bus';
import { loadContracts } from '../contracts/load.js';
import { CliError, UsageError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { escapeControls } from '../core/table.js';
import { formatPlan } from './format.js';
import { type Application, loadApplication } from './load.js';

export interface PlanFlags {
  readonly export?: string;
  readonly bus?: string;
  readonly contracts?: readonly string[];
  readonly peer?: readonly string[];
  readonly brokerType: 'kafka' | 'trunkline';
}

const undeclared = (what: string): string =>
  `the application declares no ${what}, so the plan covers only its handlers; ` +
  'list what it sends in TrunklineModule.forFeature or bus.declare, or pass --contracts';

/** Prints the topics, groups and ACLs that one bus of an application needs. */
export async function plan({ print }: Session, path: string, flags: PlanFlags): Promise<void> {
  const application = await loadApplication(path, flags.export);
  const { bus } = chooseBus(application, flags.bus);
  const sends = [...(await loadContracts(flags.contracts ?? [])).values()];
  let planned: ResourcePlan;
  try {
    bus.declare(sends);
    planned = bus.plan({ peers: flags.peer ?? [], brokerType: flags.brokerType });
  } catch (reason) {
    // The application's copy of TrunklineError may be another class.
    throw reason instanceof Error && 'code' in reason ? new CliError(reason.message, { cause: reason }) : reason;
  }
  const isDeclared = planned.acls.some(({ neededBy }) => neededBy.some((by) => /^(send|read|manage) /.test(by)));
  const warnings = [
    ...application.warnings,
    ...(isDeclared ? [] : [undeclared(planned.rest ? 'topics' : 'contracts')]),
    ...planned.warnings,
  ];
  print.result({ ...planned, warnings }, () => formatPlan(planned, print.isColored));
  for (const warning of warnings) print.note(`warning: ${escapeControls(warning)}`);
}

/** Buses may use different clusters and principals, so each has its own plan. */
function chooseBus({ buses }: Application, name: string | undefined): Application['buses'][number] {
  const chosen = name === undefined && buses.length === 1 ? buses[0] : buses.find((bus) => bus.name === name);
  if (chosen !== undefined) return chosen;
  throw new UsageError(`choose one of the application's buses with --bus: ${buses.map((bus) => bus.name).join(', ')}`);
}
