import type { Simulator } from '../simulator.js';

/** Reports what the monitors of one client find. */
export class Findings {
  constructor(
    private readonly sim: Simulator,
    private readonly host: string,
  ) {}

  /** Counts a situation that a run has reached. */
  record(situation: string): void {
    this.sim.recordFault(situation, this.host);
  }

  violate(rule: string): void {
    this.sim.violations.push(`${this.host} ${rule}`);
  }
}
