/** One invalid setting. The message names where it was set, the key and what is allowed. */
export interface ConfigProblem {
  readonly key: string;
  readonly message: string;
}

/** The settings are invalid. The message lists every problem; `key` is that of the first. */
export class ConfigFault extends Error {
  constructor(
    readonly key: string,
    text: string,
    readonly problems: readonly ConfigProblem[] = [{ key, message: text }],
  ) {
    super(text);
    this.name = 'ConfigFault';
  }

  static of(problems: readonly ConfigProblem[]): ConfigFault {
    const messages = problems.map(({ message }) => message);
    const lines = messages.length === 1 ? messages : [`${messages.length} settings are invalid:`, ...messages];
    return new ConfigFault(problems[0]?.key ?? '', lines.join('\n  '), problems);
  }
}
