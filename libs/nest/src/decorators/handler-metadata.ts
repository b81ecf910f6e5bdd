import type {
  Contract,
  JobFailureOptions,
  Recurrence,
  RespondOptions,
  ScheduleOptions,
  SubscribeOptions,
  WorkOptions,
} from '@trunkline/bus';
import type { HandlerTarget } from './handler-target.js';

/** The name of the bus whose module sets no `name`. */
export const DEFAULT_BUS = 'default';

/** The option that every handler decorator accepts in addition to the bus's own. */
export interface BusSelector {
  /** The `name` of the bus to bind the handler to. Default: the unnamed bus. */
  readonly bus?: string;
}

/** The metadata that a handler decorator stores on a method for the binder. */
export type HandlerMetadata = BusSelector &
  (
    | { readonly kind: 'subscribe'; readonly contract: HandlerTarget; readonly options: SubscribeOptions }
    | { readonly kind: 'work'; readonly contract: Contract | string; readonly options: WorkOptions }
    | { readonly kind: 'onJobFailed'; readonly contract: Contract; readonly options: JobFailureOptions }
    | { readonly kind: 'respond'; readonly contract: Contract; readonly options: RespondOptions }
    | {
        readonly kind: 'schedule';
        readonly name: string;
        readonly when: Recurrence;
        readonly options: ScheduleOptions;
      }
  );

export function isStreamResponder(metadata: HandlerMetadata): boolean {
  return metadata.kind === 'respond' && metadata.contract.kind === 'stream';
}

/**
 * The metadata key of handler decorators. They write to the method itself, and to its prototype under the method's
 * name.
 */
export const HANDLERS_METADATA = 'trunkline:handlers';

/**
 * The metadata key of parameter decorators. They write to the class under the method's name, in the format that Nest
 * reads.
 */
export const PARAMETERS_METADATA = 'trunkline:parameters';
