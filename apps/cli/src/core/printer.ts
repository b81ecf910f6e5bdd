import { type TableView, tableText } from './table.js';

/** What of a stream is needed here. */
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

/** Results go to stdout, as tables or as JSON; what is said about them goes to stderr. */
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

  /** One result: a JSON value in a line, or `view` for people. */
  result(value: unknown, view: () => TableView | string): void {
    if (this.isJson) return void this.options.stdout.write(`${JSON.stringify(value)}\n`);
    const shown = view();
    this.options.stdout.write(`${typeof shown === 'string' ? shown : tableText(shown, this.isColored)}\n`);
  }

  /** One of many results. Resolves as {@link write} does. */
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

  /** For people, beside the result. */
  note(text: string): void {
    this.options.stderr.write(`${text}\n`);
  }
}
