import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { freePort } from '@trunkline/test-support';
import { isAlive } from '../processes.js';
import { ClusterDemo } from './demo.js';

describe('npm start -- --cluster', () => {
  const demo = new ClusterDemo();
  beforeAll(async () => {
    // Nothing listens on this port, so the tour fails if a service uses one of these variables.
    const unused = `127.0.0.1:${await freePort()}`;
    await demo.start({ SMTP_URL: `smtp://ada:secret@${unused}`, TRUNKLINE_REDIS_URL: `redis://${unused}` });
  });
  afterAll(() => demo.close());

  it('delivers every e-mail of a newsletter while a broker is killed, and reports it', async () => {
    expect(demo.output).not.toMatch(/^warning/m);
    const recipients = await demo.recipientsOf('Newsletter');
    expect(new Set(recipients).size).toBe(500);
    const [, killed, sentBefore, duplicates] =
      /SIGKILL to broker (\d) after (\d+) e-mails -> new leader .* in \d+ ms -> inbox: 500 of 500 e-mails, duplicates: (\d+)/.exec(
        demo.output,
      ) ?? [];
    expect(Number(duplicates)).toBe(recipients.length - 500);
    expect(Number(sentBefore)).toBeLessThan(500);
    expect(demo.output).toContain(`broker ${killed} started again, and is back in sync`);
  });

  it('names the variables that it ignores, without their values', () => {
    expect(demo.output.match(/(?<=^the demo ignores )\w+/gm)).toEqual(['SMTP_URL', 'TRUNKLINE_REDIS_URL']);
    expect(demo.output).not.toContain('secret');
  });

  it("prints the brokers' process ids, and leaves no process after Ctrl-C, even if a broker hangs", async () => {
    const brokers = [1, 2, 3].map((id) => demo.pidOf(id));
    const hung = demo.pidOf(3);
    process.kill(hung, 'SIGSTOP');
    try {
      expect(await demo.stop('SIGINT')).toEqual({ code: 0, pids: expect.arrayContaining(brokers) });
    } finally {
      if (isAlive(hung)) process.kill(hung, 'SIGKILL');
    }
  });
});
