/** Returns the effective value of an integer config. */
export type ReadIntegerConfig = (name: string) => bigint;

/** Checks a topic's configs against each other. Returns an error message, or undefined. */
export function checkTopicConfigs(read: ReadIntegerConfig): string | undefined {
  const [min, max] = [read('min.compaction.lag.ms'), read('max.compaction.lag.ms')];
  if (min <= max) return undefined;
  return `min.compaction.lag.ms (${min}) may not be larger than max.compaction.lag.ms (${max})`;
}

/** Checks a group's configs against each other and the broker's limits. Returns an error message, or undefined. */
export function checkGroupConfigs(read: ReadIntegerConfig, broker: ReadIntegerConfig): string | undefined {
  for (const kind of ['consumer', 'share', 'streams']) {
    for (const timing of ['session.timeout.ms', 'heartbeat.interval.ms']) {
      const value = read(`${kind}.${timing}`);
      const [min, max] = [broker(`group.${kind}.min.${timing}`), broker(`group.${kind}.max.${timing}`)];
      if (value < min) return `${kind}.${timing} must be at least group.${kind}.min.${timing} (${min})`;
      if (value > max) return `${kind}.${timing} must be at most group.${kind}.max.${timing} (${max})`;
    }
    if (read(`${kind}.heartbeat.interval.ms`) >= read(`${kind}.session.timeout.ms`)) {
      return `${kind}.heartbeat.interval.ms must be less than ${kind}.session.timeout.ms`;
    }
  }
  for (const name of ['record.lock.duration.ms', 'delivery.count.limit', 'partition.max.record.locks']) {
    const value = read(`share.${name}`);
    if (value === broker(`group.share.${name}`)) continue; // The bounds do not apply to the broker's own default.
    const [min, max] = [broker(`group.share.min.${name}`), broker(`group.share.max.${name}`)];
    if (value < min) return `share.${name} must be at least group.share.min.${name} (${min})`;
    if (value > max) return `share.${name} must be at most group.share.max.${name} (${max})`;
  }
  return undefined;
}

/** Checks a broker's static settings against each other. Returns an error message, or undefined. */
export function brokerFault(read: ReadIntegerConfig): string | undefined {
  const pairs = [
    ['broker.heartbeat.interval.ms', 'broker.session.timeout.ms', 'a broker would be fenced between two heartbeats'],
    ['replica.fetch.wait.max.ms', 'replica.lag.time.max.ms', 'parked followers would be removed from the ISR'],
    ['replica.fetch.wait.max.ms', 'replica.socket.timeout.ms', 'parked fetches would time out'],
  ] as const;
  for (const [smaller, larger, message] of pairs) {
    const [min, max] = [read(smaller), read(larger)];
    if (min >= max) return `${smaller} (${min}) must be less than ${larger} (${max}): ${message}`;
  }
  return undefined;
}
