import { type Clock, type Logger, type Timer, asError } from '@trunkline/kernel';
import type {
  Controller,
  ImpairmentContext,
  LivenessContext,
  MetadataManager,
  ReplicaLogs,
} from '@trunkline/broker-metadata';

/** Runs one step, and returns whether more work may remain. */
type Step = (controller: Controller) => ReturnType<Controller['balanceLeaders']>;

/** A task that repeats while this node is the active controller. */
interface Round {
  readonly name: string;
  readonly everyMs: number;
  /** Prepares a run. Resolves with its step, or with undefined if there is nothing to do. */
  readonly prepare: () => Promise<Step | undefined>;
}

export interface PeriodicElectionsOptions {
  readonly metadata: MetadataManager;
  readonly clock: Clock;
  readonly logger: Logger;
  /** leader.imbalance.check.interval.seconds, in milliseconds; Infinity: auto.leader.rebalance.enable is off */
  readonly balanceMs: number;
  /** unclean.leader.election.interval.ms */
  readonly uncleanMs: number;
  /** Default: no broker is demoted. */
  readonly impairments?: () => ImpairmentContext;
  /** Default: every fenced broker counts as down. */
  readonly liveness?: () => LivenessContext | undefined;
  /** Describes the logs of the leaderless partitions; undefined if there are none. Default: they stay leaderless. */
  readonly surveyLogs?: () => Promise<ReplicaLogs | undefined>;
}

/** The limit on steps per run. Small steps let other changes through while many partitions are balanced. */
const STEPS_MAX = 100;
/** The longest interval between checks for leaderless partitions. */
const SURVEY_MS_MAX = 1_000;
/** The delay of that check after a broker has changed, in which the other brokers apply the change. */
const SURVEY_DELAY_MS = 50;

/** Periodically elects preferred leaders, and compares logs to find leaders for the partitions that have none. */
export class PeriodicElections {
  readonly #timers = new Map<string, Timer>();
  #survey: Round | undefined;
  /** Whether a broker has changed since the latest survey started. */
  #isSurveyDue = false;
  #closed = false;

  constructor(private readonly options: PeriodicElectionsOptions) {
    const { metadata } = options;
    metadata.watchRole(() => this.#roleChanged());
    let { brokers } = metadata.image;
    metadata.watchImage((image) => {
      if (image.brokers !== brokers) this.#surveySoon();
      ({ brokers } = image);
    });
    this.#roleChanged();
  }

  close(): void {
    this.#closed = true;
    this.#stop();
  }

  #roleChanged(): void {
    this.#stop();
    if (!this.options.metadata.role.isActive || this.#closed) return;
    const { balanceMs, uncleanMs, impairments, liveness, surveyLogs } = this.options;
    const balance: Step = (controller) => controller.balanceLeaders(impairments?.());
    const compareLogs = async (): Promise<Step | undefined> => {
      this.#isSurveyDue = false;
      const logs = await surveyLogs?.();
      return logs && ((controller) => controller.electUncleanLeaders(logs, liveness?.()));
    };
    if (balanceMs !== Infinity)
      this.#schedule({ name: 'preferred leaders', everyMs: balanceMs, prepare: async () => balance });
    this.#survey = { name: 'missing leaders', everyMs: Math.min(uncleanMs, SURVEY_MS_MAX), prepare: compareLogs };
    this.#schedule(this.#survey);
  }

  /** A broker that was fenced or unfenced may be what a comparison of logs was waiting for. */
  #surveySoon(): void {
    if (this.#survey === undefined || this.#isSurveyDue) return;
    this.#isSurveyDue = true;
    if (this.#timers.has(this.#survey.name)) this.#schedule(this.#survey);
  }

  #stop(): void {
    for (const timer of this.#timers.values()) timer.cancel();
    this.#timers.clear();
  }

  #schedule(round: Round): void {
    this.#timers.get(round.name)?.cancel();
    const delayMs = round === this.#survey && this.#isSurveyDue ? SURVEY_DELAY_MS : round.everyMs;
    const timer = this.options.clock.after(delayMs, () => {
      this.#timers.delete(round.name);
      void this.#run(round);
    });
    this.#timers.set(round.name, timer);
  }

  /** Never rejects. */
  async #run(round: Round): Promise<void> {
    const { metadata, logger } = this.options;
    const { epoch } = metadata.role;
    const isOver = (): boolean => this.#closed || !metadata.role.isActive || metadata.role.epoch !== epoch;
    try {
      const step = await round.prepare();
      for (let count = 0; step !== undefined && count < STEPS_MAX && !isOver(); count += 1) {
        if (!(await metadata.submit(step))) break;
      }
    } catch (reason) {
      logger.warn(`could not elect ${round.name}: ${asError(reason).message}`);
    }
    if (!isOver()) this.#schedule(round);
  }
}
