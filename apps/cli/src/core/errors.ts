/** An expected failure. Its message tells the user what failed and what to do. The default exit code is 1. */
export class CliError extends Error {
  readonly exitCode: number;

  constructor(text: string, options?: ErrorOptions & { readonly exitCode?: number }) {
    super(text, options);
    this.exitCode = options?.exitCode ?? EXIT_FAILURE;
    this.name = 'CliError';
  }
}

/** The arguments or options are invalid. The exit code is 2. */
export class UsageError extends CliError {
  constructor(text: string) {
    super(text, { exitCode: EXIT_USAGE });
    this.name = 'UsageError';
  }
}

const EXIT_FAILURE = 1;
const EXIT_USAGE = 2;
const EXIT_INTERNAL_ERROR = 70;

/** Errors from the libraries. Their messages have the form `[CODE] problem; advice`. */
const LIBRARY_ERRORS = new Set(['KafkaError', 'TrunklineError', 'RemoteError', 'PublishFailed', 'FetchError']);

/** The client's text for an error code that arrived without a message. */
const BROKER_REJECTION = 'the broker rejected the request';

/** Explanations for Kafka error codes that arrive without a message. */
const EXPLANATIONS: Readonly<Record<string, string>> = {
  UNKNOWN_TOPIC_OR_PARTITION: 'not found; "trunkline topics list" shows the existing topics',
  GROUP_ID_NOT_FOUND: 'not found; "trunkline groups list" shows the existing groups',
  TRANSACTIONAL_ID_NOT_FOUND: 'not found; "trunkline transactions list" shows the existing IDs',
  UNKNOWN_MEMBER_ID: 'the group has active members',
  NON_EMPTY_GROUP: 'the group has active members; stop them first',
};

/** The message and exit code of a command that threw. */
export interface CommandFailure {
  readonly text: string;
  readonly exitCode: number;
}

/** Returns a short message for an error that the user can fix, and the stack trace for an internal error. */
export function describeFailure(reason: unknown): CommandFailure {
  if (!(reason instanceof Error)) return { text: String(reason), exitCode: EXIT_FAILURE };
  if (reason instanceof CliError) return { text: explained(reason.message), exitCode: reason.exitCode };
  const code: unknown = Reflect.get(reason, 'code');
  if (reason.name === 'TextFileError') {
    return { text: reason.message, exitCode: code === 'UNKNOWN_ENCODING' ? EXIT_USAGE : EXIT_FAILURE };
  }
  if (LIBRARY_ERRORS.has(reason.name))
    return { text: explained(reason.message, String(code)), exitCode: code === 'MISUSE' ? EXIT_USAGE : EXIT_FAILURE };
  // An optional peer, such as ioredis, is missing. The message has the install command.
  if (code === 'MODULE_NOT_FOUND' && reason.cause !== undefined)
    return { text: reason.message, exitCode: EXIT_FAILURE };
  // A system error, such as a missing file or a port in use.
  if (typeof code === 'string' && /^E[A-Z]+$/.test(code)) return { text: reason.message, exitCode: EXIT_FAILURE };
  return { text: `internal error: ${reason.stack ?? reason.message}`, exitCode: EXIT_INTERNAL_ERROR };
}

/** Moves the code of a library's error message to its end. */
function explained(text: string, code = /^\[([A-Z_]+)\] /.exec(text)?.[1]): string {
  if (code === undefined) return text;
  return `${text.replace(/^\[\w+\] /, '').replace(BROKER_REJECTION, EXPLANATIONS[code] ?? BROKER_REJECTION)} (${code})`;
}
