/** What went wrong, in a sentence for whoever typed the command, with what to do. Exit code 1. */
export class Fault extends Error {
  readonly exitCode: number;

  constructor(text: string, options?: ErrorOptions & { readonly exitCode?: number }) {
    super(text, options);
    this.exitCode = options?.exitCode ?? FAILED;
    this.name = 'Fault';
  }
}

/** The command was typed in a way that cannot be meant. Exit code 2. */
export class UsageFault extends Fault {
  constructor(text: string) {
    super(text, { exitCode: WRONG_USAGE });
    this.name = 'UsageFault';
  }
}

const FAILED = 1;
const WRONG_USAGE = 2;
const DEFECT = 70;

/** Errors of the libs: `[CODE] what; what to do`. */
const OF_LIBS = new Set(['KafkaError', 'TrunklineError', 'RemoteError', 'PublishFailed', 'FetchError']);

/** What Kafka's own codes do not say. */
const SENTENCES: Readonly<Record<string, string>> = {
  UNKNOWN_TOPIC_OR_PARTITION: 'it is not there; "trunkline topics list" shows what is',
  GROUP_ID_NOT_FOUND: 'it is not there; "trunkline groups list" shows what is',
  UNKNOWN_MEMBER_ID: 'the group has members',
  NON_EMPTY_GROUP: 'it has members; end them first',
};

/** How a command ends that threw: its last words, and its exit code. */
export interface LastWords {
  readonly text: string;
  readonly exitCode: number;
}

/** A sentence where somebody can do something about it; the whole error where it is a defect of ours. */
export function lastWords(reason: unknown): LastWords {
  if (!(reason instanceof Error)) return { text: String(reason), exitCode: FAILED };
  if (reason instanceof Fault) return { text: reason.message, exitCode: reason.exitCode };
  const code: unknown = Reflect.get(reason, 'code');
  if (reason.name === 'TextFileError') {
    return { text: reason.message, exitCode: code === 'UNKNOWN_ENCODING' ? WRONG_USAGE : FAILED };
  }
  if (OF_LIBS.has(reason.name)) {
    const sentence = SENTENCES[String(code)] ?? 'the broker refused';
    const said = reason.message.replace(/^\[\w+\] /, '').replace('the broker refused', sentence);
    return { text: `${said} (${String(code)})`, exitCode: code === 'MISUSE' ? WRONG_USAGE : FAILED };
  }
  // An optional peer, such as ioredis, is missing. The message has the install command.
  if (code === 'MODULE_NOT_FOUND' && reason.cause !== undefined) return { text: reason.message, exitCode: FAILED };
  // The system's own: a file that is not there, a port that is taken.
  if (typeof code === 'string' && /^E[A-Z]+$/.test(code)) return { text: reason.message, exitCode: FAILED };
  return { text: `internal error: ${reason.stack ?? reason.message}`, exitCode: DEFECT };
}
