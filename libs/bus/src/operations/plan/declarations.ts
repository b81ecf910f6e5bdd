import { handlerGroupName } from '../admin/handler-group.js';
import type { Channels } from '../../core/channels.js';
import type { BusContext } from '../../core/context.js';
import { type Contract, isCall } from '../../core/contracts/contract.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { ContractUsage, NamedGroup } from '../../core/port/resources.js';

const ROLES: readonly string[] = ['sends', 'reads', 'manages', 'finalJobs'] satisfies (keyof ContractUsage)[];

/** What the application has declared with `bus.declare`. */
export class Declarations {
  readonly sends: Contract[] = [];
  readonly reads: Contract[] = [];
  readonly finalJobs: Contract[] = [];
  /** The contract of each group, by its full name. */
  readonly manages = new Map<string, Contract>();
  /** The named limits of `manages`, by their names under the option `channelNames`. */
  readonly limits = new Set<string>();

  constructor(private readonly deps: Pick<BusContext, 'groupService' | 'names'> & { readonly channels: Channels }) {}

  /** Throws `MISUSE` for an unknown role, a contract that does not fit its role, or a name with two meanings. */
  add(declared: readonly Contract[] | ContractUsage): void {
    const usage: ContractUsage = Symbol.iterator in declared ? { sends: [...declared] } : declared;
    const unknown = Object.keys(usage).find((role) => !ROLES.includes(role));
    if (unknown !== undefined) {
      const expected = 'an array of contracts, or an object with sends, reads, manages or finalJobs';
      throw new TrunklineError('MISUSE', `declare: expected ${expected}, got the key "${unknown}"`);
    }
    for (const contract of usage.sends ?? []) this.sends.push(this.#claimed(contract));
    for (const contract of usage.reads ?? []) {
      if (isCall(contract)) throw new TrunklineError('MISUSE', `${contract.name}: a call cannot be read; use sends`);
      this.reads.push(this.#claimed(contract));
    }
    for (const contract of usage.finalJobs ?? []) {
      if (contract.kind !== 'queue')
        throw new TrunklineError('MISUSE', `${contract.name}: finalJobs takes queues, got a ${contract.kind}`);
      this.finalJobs.push(this.#claimed(contract));
    }
    for (const managed of usage.manages ?? []) {
      if ('kind' in managed && managed.kind === 'limit') this.limits.add(this.deps.names.channelOf(managed.name));
      else this.#addGroup(managed);
    }
  }

  #addGroup(managed: Contract | NamedGroup): void {
    const [contract, group] = 'contract' in managed ? [managed.contract, managed.group] : [managed, undefined];
    const { groupService, names } = this.deps;
    const name = handlerGroupName(groupService, names.of(contract), group && names.prefix + group);
    this.manages.set(name, this.#claimed(contract));
  }

  #claimed(given: Contract): Contract {
    const contract = this.deps.names.of(given);
    this.deps.channels.claim(contract);
    return contract;
  }
}
