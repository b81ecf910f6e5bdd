/** Structured fields of a log line. Keep them short, and leave out payloads and secrets. */
export type LogFields = Readonly<Record<string, string | number | boolean | undefined>>;

/** The port for logging. Pass client-supplied strings through `printable` first. */
export interface Logger {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
}

/** A logger that discards everything. */
export const silentLogger: Logger = { debug() {}, info() {}, warn() {}, error() {} };

/** Makes an untrusted string safe to log: replaces control characters and truncates it to `lengthMax` characters. */
export function printable(text: string, lengthMax = 200): string {
  const shown = text.slice(0, lengthMax).replaceAll(/\p{Cc}/gu, '\uFFFD');
  return text.length > lengthMax ? `${shown}…` : shown;
}
