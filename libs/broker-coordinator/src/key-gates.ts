import { invariant } from '@trunkline/kernel';

/** Shared tasks of one key may run concurrently. An exclusive task runs alone. */
export type GateMode = 'shared' | 'exclusive';

interface Waiting<Task> {
  readonly mode: GateMode;
  readonly task: Task;
}

interface Gate<Task> {
  shared: number;
  exclusive: boolean;
  readonly waiting: Waiting<Task>[];
}

/**
 * A FIFO readers-writer lock per key. A task holds its key's gate until its records are committed.
 *
 * A key with no records in flight uses no memory.
 */
export class KeyGates<Task> {
  readonly #gates = new Map<string, Gate<Task>>();

  /** Returns whether the task may run now. Otherwise the task is queued, and `next` returns it later. */
  enter(key: string, mode: GateMode, task: Task): boolean {
    const gate = this.#gates.get(key);
    if (gate === undefined || (gate.waiting.length === 0 && admits(gate, mode))) return true;
    gate.waiting.push({ mode, task });
    return false;
  }

  /** Holds the gate for a task whose records are in flight. */
  hold(key: string, mode: GateMode): void {
    let gate = this.#gates.get(key);
    if (gate === undefined) this.#gates.set(key, (gate = { shared: 0, exclusive: false, waiting: [] }));
    invariant(admits(gate, mode), 'only shared decisions about one key overlap');
    if (mode === 'exclusive') gate.exclusive = true;
    else gate.shared += 1;
  }

  /** Whether records of an exclusive task are in flight. */
  isExclusive(key: string): boolean {
    return this.#gates.get(key)?.exclusive === true;
  }

  /** Releases the gate once a task's records are committed. */
  release(key: string, mode: GateMode): void {
    const gate = this.#gates.get(key);
    invariant(gate !== undefined, 'a gate is held before it is released');
    if (mode === 'exclusive') gate.exclusive = false;
    else gate.shared -= 1;
    if (gate.waiting.length === 0 && gate.shared === 0 && !gate.exclusive) this.#gates.delete(key);
  }

  /** Dequeues the next task of a key if it may run now. */
  next(key: string): Task | undefined {
    const gate = this.#gates.get(key);
    const first = gate?.waiting[0];
    if (gate === undefined || first === undefined || !admits(gate, first.mode)) return undefined;
    gate.waiting.shift();
    if (gate.waiting.length === 0 && gate.shared === 0 && !gate.exclusive) this.#gates.delete(key);
    return first.task;
  }
}

function admits({ shared, exclusive }: { shared: number; exclusive: boolean }, mode: GateMode): boolean {
  return !exclusive && (mode === 'shared' || shared === 0);
}
