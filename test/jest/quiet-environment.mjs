import { Console } from 'node:console';
import { Writable } from 'node:stream';
import PlainGlobalEnvironment from './environment.mjs';

const MAX_WRITES_KEPT = 500;

/**
 * Captures what a spec writes to `console`, `process.stdout` and `process.stderr`, which includes Nest's logger.
 *
 * The output of a passing test is dropped. The output of a failing test is printed with its failure, together with what
 * the file wrote outside any test, such as a random seed. `TRUNKLINE_TEST_LOGS=1` turns capturing off.
 */
export default class QuietEnvironment extends PlainGlobalEnvironment {
  #jestConsole;
  #fileOutput = new Output();
  #testOutput;

  constructor(config, context) {
    super(config, context);
    this.#jestConsole = context.console;
  }

  async setup() {
    await super.setup();
    if (process.env.TRUNKLINE_TEST_LOGS === '1') return;
    const [stdout, stderr] = [this.#capture('stdout'), this.#capture('stderr')];
    this.global.console = new Console({ stdout, stderr });
  }

  handleTestEvent(event, state) {
    if (event.name === 'test_started') this.#testOutput = new Output();
    if (event.name === 'test_done') {
      if (event.test.errors.length > 0) {
        this.#print('Output outside tests', this.#fileOutput);
        this.#print(`Output of "${event.test.name}"`, this.#testOutput);
      }
      this.#testOutput = undefined;
    }
    if (event.name === 'run_finish' && state.unhandledErrors.length > 0) {
      this.#print('Output outside tests', this.#fileOutput);
    }
  }

  /** Replaces a stream on the spec's copy of `process`. Jest's reporters keep the real one. */
  #capture(name) {
    const stream = new Writable({
      write: (chunk, _encoding, done) => {
        (this.#testOutput ?? this.#fileOutput).add(chunk.toString());
        done();
      },
    });
    stream.fd = process[name].fd; // For child processes that are given this stream.
    Object.defineProperty(this.global.process, name, { value: stream, configurable: true, writable: true });
    return stream;
  }

  #print(heading, output) {
    const text = output?.take();
    if (text) this.#jestConsole.log(`${heading}:\n${text}`);
  }
}

/** The most recent writes to a stream. */
class Output {
  #writes = [];
  #dropped = 0;

  add(text) {
    if (this.#writes.push(text) <= MAX_WRITES_KEPT) return;
    this.#writes.shift();
    this.#dropped++;
  }

  /** Returns the text and clears it. */
  take() {
    const notice = this.#dropped > 0 ? `(${this.#dropped} earlier writes omitted; set TRUNKLINE_TEST_LOGS=1)\n` : '';
    this.#dropped = 0;
    return notice + this.#writes.splice(0).join('').trimEnd();
  }
}
