import { startProcess } from '../../../libs/test-support/dist/process-fixture.js';

const MEMBERS = 4;

/** The processes of the service under test. */
export class MemberPool {
  #members = [];
  #started = 0;

  constructor(bootstrap, path, random) {
    this.args = [bootstrap, path];
    this.random = random;
  }

  /** Starts members until the pool is full. */
  async replenish() {
    const missing = Array.from({ length: MEMBERS - this.#members.length }, () =>
      startProcess('test/soak/bus/member.mjs', [...this.args, `member-${++this.#started}`]),
    );
    this.#members.push(...(await Promise.all(missing)));
  }

  /** Kills a random member. */
  async kill() {
    await this.#takeRandom().kill();
  }

  /** Stops a random member gracefully. */
  async stopOne() {
    const code = await this.#takeRandom().stop();
    if (code !== 0) throw new Error(`a member exited with code ${code} after SIGTERM`);
  }

  async close() {
    await Promise.all(this.#members.splice(0).map((member) => member.kill()));
  }

  #takeRandom() {
    return this.#members.splice(Math.floor(this.random() * this.#members.length), 1)[0];
  }
}
