import { type NodeId, nodeId } from '@trunkline/kernel';
import type { ListenerConfig } from './listeners.js';

/** A voter of the metadata quorum and its controller address. */
export interface QuorumVoter {
  readonly nodeId: NodeId;
  readonly host: string;
  readonly port: number;
}

/** The settings that make a node part of a cluster. */
export interface ClusterConfig {
  /** No voters are configured, so this node is the whole cluster. It sends no heartbeats and is never fenced. */
  readonly isAlone: boolean;
  /** process.roles */
  readonly isBroker: boolean;
  /** process.roles: the node is a voter of the metadata quorum, and may become the active controller. */
  readonly isController: boolean;
  /** controller.quorum.voters */
  readonly voters: readonly QuorumVoter[];
  /** inter.broker.listener.name; default: the first listener */
  readonly interBrokerListener: string;
  /** The first of controller.listener.names; default: the first listener */
  readonly controllerListener: string;
}

/** An invalid cluster setting. The message completes a sentence that starts with `key=value`. */
export class ClusterConfigError extends Error {
  constructor(
    readonly key: string,
    readonly value: string,
    why: string,
  ) {
    super(why);
    this.name = 'ClusterFault';
  }
}

/** The raw settings that {@link parseCluster} reads. */
export interface RawClusterSettings {
  readonly nodeId: NodeId;
  readonly roles: readonly string[];
  readonly voters: readonly string[];
  readonly interBrokerListener: string | null;
  readonly controllerListeners: readonly string[];
  readonly listeners: readonly ListenerConfig[];
}

/** Parses the cluster membership. Throws {@link ClusterConfigError}. */
export function parseCluster(texts: RawClusterSettings): ClusterConfig {
  const { roles, listeners } = texts;
  const voters = texts.voters.map(parseVoter);
  const isController = roles.includes('controller');
  const isBroker = roles.includes('broker');
  validateVoters(texts, voters, isController);
  const first = listeners[0]?.name ?? '';
  const interBrokerListener = texts.interBrokerListener ?? first;
  const controllerListener = texts.controllerListeners[0] ?? first;
  validateListenerName('inter.broker.listener.name', interBrokerListener, listeners);
  if (isController) validateListenerName('controller.listener.names', controllerListener, listeners);
  return Object.freeze({
    isAlone: voters.length === 0,
    isBroker,
    isController,
    voters,
    interBrokerListener,
    controllerListener,
  });
}

function validateVoters(
  { nodeId: self, roles, voters: texts }: RawClusterSettings,
  voters: readonly QuorumVoter[],
  isController: boolean,
): void {
  const named = voters.some((voter) => voter.nodeId === self);
  const text = texts.join(',');
  if (new Set(voters.map((voter) => voter.nodeId)).size < voters.length) {
    throw new ClusterConfigError('controller.quorum.voters', text, 'names a node twice');
  }
  if (voters.length > 0 && isController && !named) {
    const why = `must name this node (node.id=${self}), which has the controller role; or set process.roles=broker`;
    throw new ClusterConfigError('controller.quorum.voters', text, why);
  }
  if (named && !isController) {
    throw new ClusterConfigError(
      'process.roles',
      roles.join(','),
      'must include controller, because controller.quorum.voters names this node',
    );
  }
  if (voters.length === 0 && !(isController && roles.includes('broker'))) {
    const why = 'must be broker,controller when controller.quorum.voters is empty';
    throw new ClusterConfigError('process.roles', roles.join(','), why);
  }
}

function validateListenerName(key: string, name: string, listeners: readonly ListenerConfig[]): void {
  const names = listeners.map((listener) => listener.name);
  if (!names.includes(name))
    throw new ClusterConfigError(key, name, `must be one of the listeners: ${names.join(', ')}`);
}

function parseVoter(text: string): QuorumVoter {
  const match = /^(\d{1,9})@(\[[0-9A-Fa-f:.%a-z]+\]|[^:[\]/\s@]+):(\d{1,5})$/.exec(text.trim());
  if (match === null || Number(match[3]) > 65_535 || Number(match[3]) === 0) {
    throw new ClusterConfigError(
      'controller.quorum.voters',
      text,
      'must have the form id@host:port, with a port from 1 to 65535',
    );
  }
  return { nodeId: nodeId(Number(match[1])), host: match[2]!.replace(/^\[|\]$/g, ''), port: Number(match[3]) };
}
