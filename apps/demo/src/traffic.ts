import type { DemoConfig } from './config.js';

const INTERVAL_MS = 1_000;
const REQUEST_TIMEOUT_MS = 10_000;
const CUSTOMERS = ['alpha', 'bravo', 'charlie', 'delta', 'echo'];
const PRODUCTS = ['anvil', 'bell', 'clock', 'drum'];

/** Keeps the two services lightly busy, so that the console has something to show. */
export class Traffic {
  readonly #runId = Date.now().toString(36);
  #timer: NodeJS.Timeout | undefined;
  #orders = 0;

  constructor(private readonly config: DemoConfig) {}

  start(): void {
    let tick = 0;
    this.#timer = setInterval(() => this.#send(tick++), INTERVAL_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Leaves two dead letters: one that a redrive delivers, and one that fails permanently. */
  placeFailingOrders(): void {
    this.#placeOrder(`blocked-${this.#runId}`);
    this.#placeOrder(`bounce-${this.#runId}`);
  }

  #send(tick: number): void {
    const { queryPort } = this.config;
    const sql = `SELECT country, count(*) FROM orders WHERE product = '${PRODUCTS[tick % PRODUCTS.length]}' GROUP BY 1`;
    if (tick % 2 === 0) this.#placeOrder(CUSTOMERS[tick % CUSTOMERS.length]!, tick % 12 === 0);
    if (tick % 3 === 0) void this.#request(queryPort, `/query?sql=${encodeURIComponent(sql)}`);
    if (tick % 15 === 1)
      void this.#request(queryPort, '/queries', { sql, caller: 'reports', email: 'reports@example.com' });
    if (tick % 40 === 5) this.#placeOrder(`busy-${this.#runId}-${tick}`); // Delivered after one or two retries.
  }

  #placeOrder(customer: string, isShipped = false): void {
    const number = ++this.#orders;
    const items = [{ product: PRODUCTS[number % PRODUCTS.length], quantity: 1 + (number % 3), price: 9.5 }];
    const order = { id: `demo-${this.#runId}-${number}`, email: `${customer}@example.com`, name: customer, items };
    const placed = this.#request(this.config.emailPort, '/orders', order);
    if (isShipped) void placed.then(() => this.#ship({ orderId: order.id, email: order.email }, `TRK-${number}`));
  }

  async #ship(shipment: object, trackingCode: string): Promise<void> {
    await this.#request(this.config.emailPort, '/shipments/dispatched', { ...shipment, trackingCode });
    await this.#request(this.config.emailPort, '/shipments/delivered', { ...shipment, leftAt: 'the front desk' });
  }

  async #request(port: number, path: string, body?: object): Promise<void> {
    const post = body && {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    };
    await fetch(`http://${this.config.host}:${port}${path}`, {
      ...post,
      signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
    })
      .then((response) => response.arrayBuffer())
      .catch(() => {}); // A service may be paused from the console. The demo itself reports one that exits.
  }
}
