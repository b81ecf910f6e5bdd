/** Structured fields of a log line. Keep them short, and leave out payloads and secrets. */
export type LogFields = Readonly<Record<string, string | number | boolean | undefined>>;

/** The port for logging. Pass client-supplied strings through {@link printable} first. */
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
  let shown = '';
  for (const character of text.slice(0, lengthMax)) {
    const code = character.codePointAt(0) ?? 0;
    shown += code < 0x20 || (code >= 0x7f && code < 0xa0) ? '\uFFFD' : character;
  }
  return text.length > lengthMax ? `${shown}…` : shown;
}
