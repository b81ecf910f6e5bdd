import type { QuorumHealth } from '@trunkline/kafka-client';

/** One line for the user. */
export function formatQuorumHealth(health: QuorumHealth): string {
  if (health.state !== 'available') {
    return health.state === 'lost'
      ? `the metadata quorum has no reachable leader (${health.reason}), so leaders and in-sync replicas may be outdated`
      : `the metadata quorum was not checked (${health.reason})`;
  }
  const { voters, unreachable } = health;
  if (unreachable.length === 0) return `every voter of the metadata quorum is reachable: ${voters.join(', ')}`;
  const spare = voters.length - unreachable.length - (Math.floor(voters.length / 2) + 1);
  const margin = spare > 0 ? `${spare} more may fail` : 'one more failure stops the quorum';
  return `unreachable voters of the metadata quorum: ${unreachable.join(', ')}; ${margin}`;
}
