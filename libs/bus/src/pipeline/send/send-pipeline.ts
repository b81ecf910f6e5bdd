import type { BusContext } from '../../core/context.js';
import type { Contract } from '../../core/contracts/contract.js';
import { kindNameOf } from '../../core/contracts/job-kinds.js';
import { dropStackFrames } from '../../core/errors/error.js';
import { addUserHeaders, copyTraceContext } from '../../core/messages/headers.js';
import { type SendKind, type SendNext, compose } from '../../core/interceptor.js';
import type { SendMetrics } from '../../core/monitoring/metrics.js';
import { OutcomesByKind } from '../../core/monitoring/outcomes-by-kind.js';
import type { SendOptions } from '../../core/options/send-options.js';
import type { FlowIds } from '../telemetry/flow-ids.js';
import type { CodecPreparer } from './codec-preparer.js';
import { checkSendOptions } from './known-send-options.js';
import { checkKey } from './send-checks.js';
import type { SendValidator } from './send-validator.js';

interface SendPipelineDependencies extends Pick<BusContext, 'clock' | 'sendInterceptors'> {
  readonly flowIds: FlowIds;
  readonly codecs: CodecPreparer;
  readonly validator: SendValidator | undefined;
}

interface SentContract {
  readonly kind: SendKind;
  readonly outcomes: OutcomesByKind;
}

/** The steps that every kind of send shares: the caller's headers, interceptors, validation and metrics. */
export class SendPipeline {
  readonly #metrics = new Map<string, SentContract>();

  constructor(private readonly deps: SendPipelineDependencies) {}

  /** One entry for each contract that was sent to. */
  get metrics(): readonly SendMetrics[] {
    return Array.from(this.#metrics, ([channel, { kind, outcomes }]) => ({
      kind,
      channel,
      outcomes: outcomes.total,
      kindOutcomes: outcomes.kinds,
    }));
  }

  /** Runs the send interceptors, then the validator, then `innermost`. Throws or rejects. */
  run(
    kind: SendKind,
    contract: Contract,
    payload: unknown,
    options: SendOptions,
    innermost: SendNext,
  ): Promise<unknown> {
    checkKey(contract.name, options.key);
    checkSendOptions(kind, contract.name, options);
    const headers = new Map<string, Uint8Array>();
    if (options.cause !== undefined) copyTraceContext(options.cause.headers, headers);
    this.deps.flowIds.propagate(options, headers);
    if (options.headers !== undefined) addUserHeaders(headers, options.headers);
    const { sendInterceptors, clock, validator, codecs } = this.deps;
    const inner = validator?.before(contract, innermost) ?? innermost;
    const send = sendInterceptors.length === 0 ? inner : compose(sendInterceptors, inner);
    const { outcomes } = this.#metrics.get(contract.name) ?? this.#addMetrics(kind, contract.name);
    const kindName = kindNameOf(contract);
    const startedMs = clock.monotonicMs();
    const failed = (reason: unknown): void => {
      dropStackFrames(reason);
      outcomes.add(kindName, startedMs, reason);
    };
    // No closure refers to `payload`, because `failed` would then keep it until the send has settled.
    const exchange = { kind, channel: contract.name, kindName: kindName || undefined, payload, headers, options };
    let sending: Promise<unknown>;
    try {
      sending = codecs.mustWait(contract) ? codecs.after(contract, exchange, send) : send(exchange);
    } catch (reason) {
      failed(reason);
      throw reason;
    }
    // The caller gets the original promise, so that timing does not delay it.
    sending.then(() => outcomes.add(kindName, startedMs), failed);
    return sending;
  }

  #addMetrics(kind: SendKind, channel: string): SentContract {
    const metrics = { kind, outcomes: new OutcomesByKind(this.deps.clock) };
    this.#metrics.set(channel, metrics);
    return metrics;
  }
}
