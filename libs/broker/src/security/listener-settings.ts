import { BROKER_CONFIG_DEFINITIONS } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import { StartFault } from '../core/start-fault.js';

/** The security settings of one listener. Its own override those of the broker, and a mechanism's override both. */
export class ListenerSettings {
  readonly usesTls: boolean;
  readonly usesSasl: boolean;
  readonly #prefix: string;

  constructor(
    readonly config: BrokerConfig,
    readonly name: string,
    readonly mechanism?: string,
  ) {
    const protocol = config.securityProtocols?.get(name.toUpperCase()) ?? 'PLAINTEXT';
    this.usesTls = protocol.endsWith('SSL');
    this.usesSasl = protocol.startsWith('SASL');
    this.#prefix = `listener.name.${name.toLowerCase()}.`;
  }

  of(mechanism: string): ListenerSettings {
    return new ListenerSettings(this.config, this.name, mechanism);
  }

  /** The most specific name of a setting, for messages. */
  prefixed(setting: string): string {
    return `${this.#prefix}${this.mechanism === undefined ? '' : `${this.mechanism.toLowerCase()}.`}${setting}`;
  }

  /** The value that is set for this listener itself. */
  own(setting: string): string | undefined {
    const { values } = this.config.statics;
    return values.get(this.prefixed(setting)) ?? values.get(this.#prefix + setting);
  }

  /** The effective value, or undefined if it is unset or empty. */
  text(setting: string): string | undefined {
    const value = this.own(setting) ?? this.config.statics.values.get(setting);
    return (value ?? BROKER_CONFIG_DEFINITIONS.get(setting)?.defaultValue)?.trim() || undefined;
  }

  /** Throws a {@link StartFault} if the setting has no value. */
  required(setting: string): string {
    this.requireAll([setting]);
    return this.text(setting) ?? '';
  }

  /** Throws a {@link StartFault} that names each of these settings that has no value. */
  requireAll(settings: readonly string[]): void {
    const missing = settings.filter((setting) => this.text(setting) === undefined);
    if (missing.length > 0) throw this.fault(`${this.mechanism ?? 'it'} requires ${missing.join(', ')}`);
  }

  list(setting: string): readonly string[] {
    return this.text(setting)?.split(/\s*,\s*/) ?? [];
  }

  integer(setting: string): number {
    return Number(this.text(setting));
  }

  /** Whether clients must or may present a certificate. With SASL only the listener's own setting counts (KIP-684). */
  get clientAuth(): 'none' | 'requested' | 'required' {
    const value = (this.usesSasl ? this.own('ssl.client.auth') : this.text('ssl.client.auth'))?.trim().toLowerCase();
    return this.usesTls && (value === 'required' || value === 'requested') ? value : 'none';
  }

  fault(why: string, cause?: unknown): StartFault {
    return new StartFault(`listener ${this.name} cannot be secured: ${why}`, { cause });
  }
}
