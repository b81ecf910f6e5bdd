import { type BusEngine, type OutgoingMessage, TrunklineError } from '@trunkline/bus';
import { type ChannelSpec, type EngineCapabilities, PublishFailed, wrapEngine } from '@trunkline/bus/engine';

/** The default retention of Trunkline's broker and of Apache Kafka. */
export const BROKER_RETENTION_MS = 604_800_000;

/** Makes the memory engine reject the names and the dedupe windows that a broker with default settings rejects. */
export function withBrokerRules(engine: BusEngine): BusEngine {
  /**
   * The known channels. The key is the name with each `.` replaced by `_`, because a broker rejects names that differ
   * only in those characters.
   */
  const channels = new Map<string, { readonly name: string; readonly retentionMs: number }>();
  const keyOf = (channel: string): string => channel.replaceAll('.', '_');
  const register = ({ channel: name, retentionMs = BROKER_RETENTION_MS }: ChannelSpec, minRetentionMs = 0): void => {
    const known = channels.get(keyOf(name)) ?? { name, retentionMs: Math.max(retentionMs, minRetentionMs) };
    if (known.name !== name)
      throw new TrunklineError(
        'ENGINE_REFUSED',
        `topic ${name} collides with ${known.name}: they differ only in . and _`,
      );
    channels.set(keyOf(name), known);
  };
  const errorOf = ({ channel, dedupe }: OutgoingMessage): TrunklineError | undefined => {
    const retentionMs = channels.get(keyOf(channel))?.retentionMs ?? BROKER_RETENTION_MS;
    if (dedupe === undefined || dedupe.windowMs <= retentionMs) return undefined;
    const problem = `dedupeMs (${dedupe.windowMs}) exceeds retention.ms of ${channel} (${retentionMs})`;
    return new TrunklineError('ENGINE_REFUSED', `${problem}; raise the contract's retentionMs or lower dedupeMs`);
  };
  return wrapEngine(engine, {
    get capabilities(): EngineCapabilities {
      const { jobs } = engine.capabilities;
      if (jobs === undefined) return engine.capabilities;
      const open: typeof jobs.open = async (spec) => {
        register(spec);
        return await jobs.open(spec);
      };
      return { ...engine.capabilities, jobs: withMember(jobs, 'open', open) };
    },
    async ensure(specs) {
      for (const spec of specs) register(spec, spec.isWork === true ? BROKER_RETENTION_MS : 0);
      await engine.ensure(specs);
    },
    async publish(messages, onStored) {
      const errors = messages.map(errorOf);
      if (errors.every((error) => error === undefined)) return await engine.publish(messages, onStored);
      const failed = new Map<number, TrunklineError>();
      const send = async (message: OutgoingMessage, index: number): Promise<void> => {
        if (errors[index] !== undefined) return void failed.set(index, errors[index]);
        await engine.publish([message]).catch((reason: unknown) => failed.set(index, TrunklineError.from(reason)));
      };
      await Promise.all(messages.map(send));
      throw new PublishFailed(failed);
    },
  });
}

/**
 * Returns a view of `target` in which one member is replaced. Methods stay bound to `target`, because they may use its
 * private fields.
 */
function withMember<T extends object, Name extends keyof T>(target: T, name: Name, value: T[Name]): T {
  return new Proxy(target, {
    get(_, key): unknown {
      const member: unknown = key === name ? value : Reflect.get(target, key);
      return typeof member === 'function' ? member.bind(target) : member;
    },
  });
}
