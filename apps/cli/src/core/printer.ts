import { type TableView, formatTable } from './table.js';

/** The part of a writable stream that the printer uses. */
export interface Sink {
  write(chunk: string | Uint8Array, done?: (error?: Error | null) => void): unknown;
  readonly isTTY?: boolean;
}

export interface PrinterOptions {
  readonly stdout: Sink;
  readonly stderr: Sink;
  readonly isJson: boolean;
  readonly environment: Readonly<Record<string, string | undefined>>;
}

/** Writes results to stdout, as tables or JSON, and notes to stderr. */
export class Printer {
  readonly isJson: boolean;
  readonly isColored: boolean;
  readonly isTerminal: boolean;

  constructor(private readonly options: PrinterOptions) {
    const { stdout, isJson, environment } = options;
    this.isJson = isJson;
    this.isTerminal = stdout.isTTY === true;
    const isDumb = (environment['NO_COLOR'] ?? '') !== '' || environment['TERM'] === 'dumb';
    this.isColored = !isJson && this.isTerminal && !isDumb;
  }

  /** Prints the result of a command: `value` as one line of JSON, or else the table or text of `view`. */
  result(value: unknown, view: () => TableView | string): void {
    if (this.isJson) return void this.options.stdout.write(`${JSON.stringify(value)}\n`);
    const shown = view();
    this.options.stdout.write(`${typeof shown === 'string' ? shown : formatTable(shown, this.isColored)}\n`);
  }

  /** Prints one item of a streamed result. Resolves as {@link write} does. */
  item(value: unknown, view: () => string): Promise<void> {
    return this.write(`${this.isJson ? JSON.stringify(value) : view()}\n`);
  }

  /** Resolves once the operating system has the output, and rejects if the write fails. */
  write(output: string | Uint8Array): Promise<void> {
    return new Promise((resolve, reject) => {
      this.options.stdout.write(output, (error) => {
        // The stream's `error` listener decides the exit code, so it has to run first.
        if (error) setImmediate(reject, error);
        else resolve();
      });
    });
  }

  /** Prints a message for the user to stderr. */
  note(text: string): void {
    this.options.stderr.write(`${text}\n`);
  }
}
