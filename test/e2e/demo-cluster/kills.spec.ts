import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { until } from '@trunkline/test-support';
import { isAlive } from '../processes.js';
import { ClusterDemo } from './demo.js';

describe('npm start -- --cluster, when its processes are killed', () => {
  const demo = new ClusterDemo();
  beforeAll(() => demo.start());
  afterAll(() => demo.close());

  it.each([[[1]], [[1, 2, 3]]])('starts the brokers %j again after 10 s, and delivers an order', async (ids) => {
    const killedMs = performance.now();
    const killed = ids.map((id) => demo.pidOf(id));
    for (const pid of killed) process.kill(pid, 'SIGKILL');
    await until('the brokers are running', () => ids.every((id) => !killed.includes(demo.pidOf(id))), 60_000);
    expect(performance.now() - killedMs).toBeGreaterThan(10_000);
    expect(ids.filter((id) => isAlive(demo.pidOf(id)))).toEqual(ids);
    const order = `after-${ids.length}-kills`;
    expect((await demo.placeOrder(order)).status).toBe(202);
    await until('the e-mail', async () => (await demo.recipientsOf(order)).length > 0, 60_000);
    expect(demo.output).not.toMatch(/^warning/m);
  });

  it('leaves no process after SIGKILL, and runs its tour again on the same data', async () => {
    const brokers = [1, 2, 3].map((id) => demo.pidOf(id));
    expect((await demo.stop('SIGKILL')).pids).toEqual(expect.arrayContaining(brokers));
    await demo.start();
    expect(demo.output).toContain('inbox: 500 of 500 e-mails');
  });

  it('leaves no process after SIGTERM while a broker is down', async () => {
    process.kill(demo.pidOf(2), 'SIGKILL');
    await until('the demo reports the exit', () => demo.output.includes('broker 2 has exited'));
    expect((await demo.stop('SIGTERM')).code).toBe(0);
  });
});
