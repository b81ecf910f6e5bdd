import type { HandlerState, Rate, UncheckedAreas } from '../services/api-types.js';

/** The response of `/api/map`, and each event of `/api/map/live`. Nodes and edges are sorted by id. */
export interface ServiceMap extends UncheckedAreas {
  readonly nodes: readonly MapNode[];
  readonly edges: readonly MapEdge[];
}

export type MapNode = ServiceNode | ContractNode | GroupNode;

/**
 * `silent` means that it stopped announcing itself without a graceful shutdown. It is `unknown` instead while an outage
 * keeps announcements from the console.
 */
export type ServiceStatus = 'up' | 'down' | 'stopped' | 'silent' | 'unknown';

interface NamedNode {
  /** `service:`, `contract:` or `group:`, followed by the name. */
  readonly id: string;
  readonly name: string;
}

export interface ServiceNode extends NamedNode {
  readonly kind: 'service';
  readonly status: ServiceStatus;
  /** Absent if the status is `unknown`. */
  readonly instances?: number | undefined;
}

export interface ContractNode extends NamedNode {
  readonly kind: 'topic' | 'queue' | 'call';
  readonly perSecond?: number | undefined;
  /** A topic that is published and never read, a queue without workers, or a call without responders. */
  readonly isUnread: boolean;
}

/** A consumer group that no announced handler belongs to, such as that of another Kafka client. */
export interface GroupNode extends NamedNode {
  readonly kind: 'group';
  readonly members?: number | undefined;
}

/** From a sender to a contract, or from a contract to a reader. */
export interface MapEdge {
  readonly id: string;
  readonly source: string;
  readonly target: string;
  readonly rate?: Rate | undefined;
  readonly lag?: number | undefined;
  readonly state: HandlerState | 'unknown';
}

export type Settings = Readonly<Record<string, string | number | boolean>>;

/** The response of `/api/services/:name`. */
export interface ServiceDetail {
  readonly name: string;
  readonly instances: readonly ServiceInstance[];
  /** Absent if the service's status is `unknown`. */
  readonly handlers?: readonly ServiceHandler[] | undefined;
}

export interface ServiceInstance {
  readonly instance: string;
  readonly host?: string | undefined;
  readonly pid?: number | undefined;
  readonly engine: string;
  readonly status: ServiceStatus;
  readonly reason?: string | undefined;
  readonly uptimeMs: number;
  readonly seenAtMs: number;
  readonly settings: Settings;
}

/** A handler in all running instances of its service. `state` is that of the least healthy one. */
export interface ServiceHandler {
  readonly name: string;
  readonly group?: string | undefined;
  readonly state: HandlerState;
  readonly reason?: string | undefined;
  /** The recurrence of a schedule. */
  readonly schedule?: string | undefined;
  readonly rate?: Rate | undefined;
  readonly inFlight: number;
  readonly handled: number;
  readonly retried: number;
  readonly deadLettered: number;
  /** The kinds of event that any instance handles. The empty name stands for the topic itself. */
  readonly eventKinds?: readonly string[];
  readonly skippedKinds?: Readonly<Record<string, number>>;
  readonly settings: Settings;
}
