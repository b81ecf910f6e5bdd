import { nodeId, type NodeId, type Uuid } from '@trunkline/kernel';
import type { Effects, Input, RaftOptions, RaftRequest, RaftResponse, Voter } from '../src/index.js';
import { ScriptNode, bytesOf, textOf } from './script-node.js';
import { effectTexts, outcomeTexts, requestText, responseText } from './script-text.js';

type Message =
  | {
      readonly kind: 'request';
      readonly from: NodeId;
      readonly to: NodeId;
      readonly correlation: number;
      readonly request: RaftRequest;
    }
  | {
      readonly kind: 'response';
      readonly from: NodeId;
      readonly to: NodeId;
      readonly correlation: number;
      readonly response: RaftResponse;
      readonly of: RaftRequest;
    };

interface Requester {
  /** Undefined if the script itself sent the request. */
  readonly from: NodeId | undefined;
  readonly correlation: number;
  readonly request: RaftRequest;
}

const QUIET_ROUNDS_MAX = 1000;

/** Runs a script of one command per line and returns its transcript. Time and delivery advance only on command. */
export function play(script: string): string {
  return new Script().play(script);
}

class Script {
  readonly #nodes = new Map<number, ScriptNode>();
  readonly #lines: string[] = [];
  #messages: Message[] = [];
  readonly #requesters = new Map<number, Requester>();
  /** The pending requests by ticket, with their receiver and sender. */
  readonly #parked = new Map<number, { readonly at: number; readonly from: NodeId; readonly correlation: number }>();
  readonly #refusing = new Set<number>();
  readonly #cut = new Set<string>();
  #nowMs = 0;
  #tickets = 0;
  #isQuiet = false;
  #voters: readonly Voter[] = [];
  #limits: Partial<RaftOptions> = {};

  readonly #commands: Readonly<Record<string, (first: number, second: number, words: readonly string[]) => void>> = {
    'uncommitted-bytes': (uncommittedBytesMax) => void (this.#limits = { uncommittedBytesMax }),
    voters: (_first, _second, words) => this.#createVoters(words.map(Number)),
    observer: (id) => this.#join(id),
    elapse: (ms) => this.#elapse(ms),
    timeout: (id) => {
      this.#nowMs = Math.max(this.#nowMs, this.#node(id).wakeAtMs);
      this.#step(id, { kind: 'tick' });
    },
    deliver: () => this.#deliver(),
    settle: () => this.#settle(),
    cut: (one, other) => void this.#cut.add(`${one} ${other}`).add(`${other} ${one}`),
    isolate: (id) => {
      for (const other of this.#nodes.keys()) this.#cut.add(`${id} ${other}`).add(`${other} ${id}`);
    },
    heal: () => this.#cut.clear(),
    drop: () => void (this.#messages = []),
    propose: (id, _second, [, text = '']) => {
      const { epoch } = this.#node(id).raft.status();
      this.#step(id, { kind: 'propose', ticket: ++this.#tickets, epoch, count: 1, bytes: bytesOf(text) });
    },
    slow: (id) => void (this.#node(id).isSlow = true),
    synced: (id) => {
      this.#node(id).isSlow = false;
      this.#sync(id);
    },
    crash: (id) => this.#crash(id),
    kill: (id) => this.#kill(id),
    start: (id) => this.#start(id),
    wipe: (id) => this.#node(id).wipe(`disk-${id}b` as Uuid),
    reformat: (id) => this.#node(id).reformat(),
    listen: (id, _second, [, host = '', port]) => this.#node(id).listen(host, Number(port)),
    damage: (id, endOffset) => this.#damage(id, endOffset),
    corrupt: (id) => void (this.#node(id).isNextCorrupt = true),
    snapshot: (id) => this.#step(id, { kind: 'snapshot-taken', id: this.#node(id).takeSnapshot() }),
    resign: (id) => this.#step(id, { kind: 'resign' }),
    add: (id, _second, [, voter = '']) => this.#change('add', id, voter),
    remove: (id, _second, [, voter = '']) => this.#change('remove', id, voter),
    roles: () => this.#roles(),
    logs: () => this.#logs(),
  };

  play(script: string): string {
    for (const line of script.split('\n').map((each) => each.trim())) {
      if (line === '') continue;
      const isQuiet = line.startsWith('quietly ');
      this.#lines.push(`> ${line}`);
      this.#isQuiet = isQuiet;
      this.#command((isQuiet ? line.slice('quietly '.length) : line).split(' '));
    }
    return this.#lines.join('\n');
  }

  #command([verb = '', ...words]: readonly string[]): void {
    const command = this.#commands[verb];
    if (command === undefined) throw new Error(`no such command: ${verb}`);
    const [first = 0, second = 0] = words.map(Number);
    command(first, second, words);
  }

  #node(id: number): ScriptNode {
    const node = this.#nodes.get(id);
    if (node === undefined) throw new Error(`there is no node ${id}`);
    return node;
  }

  #print(line: string): void {
    if (!this.#isQuiet) this.#lines.push(`  ${line}`);
  }

  #createVoters(ids: readonly number[]): void {
    this.#voters = ids.map((id) => ({ id: nodeId(id), directoryId: `disk-${id}` as Uuid, endpoints: [] }));
    for (const id of ids) {
      const options = { ...this.#limits, initialVoters: this.#voters };
      this.#nodes.set(id, new ScriptNode(nodeId(id), `disk-${id}` as Uuid, options));
      this.#start(id);
    }
  }

  #join(id: number): void {
    const options: Partial<RaftOptions> = { bootstrapPeers: this.#voters };
    this.#nodes.set(id, new ScriptNode(nodeId(id), `disk-${id}` as Uuid, options));
    this.#start(id);
  }

  #start(id: number): void {
    this.#refusing.delete(id);
    this.#node(id).start();
    this.#step(id, { kind: 'tick' });
  }

  #crash(id: number): void {
    const node = this.#node(id);
    node.crash();
    this.#messages = this.#messages.filter(({ from, to }) => from !== node.id && to !== node.id);
  }

  /** Kills the process but not its machine: open connections are reset, and new ones are refused. */
  #kill(id: number): void {
    const pending = [...this.#parked].filter(([, { at }]) => at === id);
    this.#crash(id);
    this.#refusing.add(id);
    for (const [ticket, { from, correlation }] of pending) {
      this.#parked.delete(ticket);
      this.#step(from, { kind: 'unanswered', correlation, refused: false });
    }
  }

  /** Drops synced records from the end of the log, and marks the replica as needing repair. */
  #damage(id: number, endOffset: number): void {
    const node = this.#node(id);
    node.log = node.log.filter(({ baseOffset }) => baseOffset < endOffset);
    node.hard = { ...node.hard, needsRepair: true };
  }

  #change(verb: 'add' | 'remove', leader: number, voter: string): void {
    const id = Number.parseInt(voter, 10);
    const directory = voter.includes('-') ? voter.slice(voter.indexOf('-') + 1) : `disk-${id}`;
    const key = { voterId: nodeId(id), voterDirectoryId: directory as Uuid };
    const request: RaftRequest =
      verb === 'add'
        ? { api: 'add-raft-voter', clusterId: 'c', timeoutMs: 1000, listeners: [], ackWhenCommitted: true, ...key }
        : { api: 'remove-raft-voter', clusterId: 'c', ...key };
    this.#request(leader, { from: undefined, correlation: 0, request });
  }

  #request(to: number, requester: Requester): void {
    const ticket = ++this.#tickets;
    this.#requesters.set(ticket, requester);
    if (requester.from !== undefined)
      this.#parked.set(ticket, { at: to, from: requester.from, correlation: requester.correlation });
    this.#step(to, { kind: 'request', ticket, request: requester.request });
  }

  #step(id: number, input: Input): void {
    const node = this.#node(id);
    const effects = node.step(input, this.#nowMs);
    for (const line of effectTexts(id, effects)) this.#print(line);
    this.#post(node, effects);
    for (const line of outcomeTexts(id, effects)) this.#print(line);
    if (effects.installSnapshot !== undefined) this.#install(node, effects.installSnapshot.endOffset);
    if (!node.isSlow) this.#sync(id);
  }

  #sync(id: number): void {
    const node = this.#node(id);
    const mark = node.waiting;
    node.waiting = undefined;
    if (mark !== undefined && node.isUp) this.#step(id, { kind: 'stable', ...mark });
  }

  #install(node: ScriptNode, endOffset: number): void {
    for (const { snapshots } of this.#nodes.values()) {
      const found = snapshots.find(({ id }) => id.endOffset === endOffset);
      if (found === undefined) continue;
      const outcome = node.install(found);
      if (outcome.kind === 'snapshot-refused') this.#print(`${node.id} rejects the corrupt snapshot`);
      return this.#step(node.id, outcome);
    }
  }

  #post(node: ScriptNode, { send, answers }: Effects): void {
    for (const { to, correlation, request } of send) {
      this.#print(`${node.id} -> ${to.id} ${requestText(request)}`);
      this.#messages.push({ kind: 'request', from: node.id, to: to.id, correlation, request });
    }
    for (const { ticket, response, readLog, readSnapshot } of answers) {
      const requester = this.#requesters.get(ticket);
      if (requester === undefined) continue;
      this.#requesters.delete(ticket);
      this.#parked.delete(ticket);
      const full = fill(node, response, readLog, readSnapshot);
      if (requester.from === undefined) {
        this.#print(`${node.id} responds to ${requestText(requester.request)}: ${responseText(full)}`);
        continue;
      }
      this.#print(`${node.id} -> ${requester.from} ${responseText(full)}`);
      const { from: to, correlation, request: of } = requester;
      this.#messages.push({ kind: 'response', from: node.id, to, correlation, response: full, of });
    }
  }

  /** Delivers or drops every message that is currently in flight. */
  #deliver(): void {
    const arriving = this.#messages;
    this.#messages = [];
    for (const message of arriving) {
      const { from, to, correlation } = message;
      const target = this.#nodes.get(to);
      if (message.kind === 'request' && this.#refusing.has(to)) {
        this.#step(from, { kind: 'unanswered', correlation, refused: true });
      }
      if (target?.isUp !== true || this.#cut.has(`${from} ${to}`)) continue;
      if (message.kind === 'request') this.#request(to, { from, correlation, request: message.request });
      else this.#step(to, { kind: 'response', correlation, response: message.response });
    }
  }

  #settle(): void {
    for (let round = 0; this.#messages.length > 0; round++) {
      if (round > QUIET_ROUNDS_MAX) throw new Error('the nodes keep exchanging messages');
      this.#deliver();
    }
  }

  /** Advances time. Nodes tick when they are due, and messages are delivered immediately. */
  #elapse(ms: number): void {
    const untilMs = this.#nowMs + ms;
    for (;;) {
      const due = [...this.#nodes.values()].filter(({ isUp, wakeAtMs }) => isUp && wakeAtMs <= untilMs);
      const next = due.toSorted((left, right) => left.wakeAtMs - right.wakeAtMs || left.id - right.id)[0];
      if (next === undefined) break;
      this.#nowMs = Math.max(this.#nowMs, next.wakeAtMs);
      this.#step(next.id, { kind: 'tick' });
      this.#settle();
    }
    this.#nowMs = untilMs;
  }

  #roles(): void {
    this.#isQuiet = false;
    for (const { id, raft, isUp } of this.#nodes.values()) {
      if (!isUp) {
        this.#print(`${id}: down`);
        continue;
      }
      const { role, epoch, leaderId, isVoter, highWatermark } = raft.status();
      const of = role === 'follower' ? ` of ${leaderId}` : '';
      this.#print(`${id}: ${isVoter ? '' : 'observer, '}${role}${of} e${epoch}, committed ${highWatermark}`);
    }
  }

  #logs(): void {
    this.#isQuiet = false;
    for (const { id, log, startOffset } of this.#nodes.values()) {
      const entries = log.map((batch) => `${textOf(batch)}/e${batch.epoch}`);
      this.#print(`${id}: ${startOffset === 0 ? '' : `(from ${startOffset}) `}${entries.join(', ')}`);
    }
  }
}

function fill(
  node: ScriptNode,
  response: RaftResponse,
  readLog: { readonly from: number; readonly until: number } | undefined,
  readSnapshot: { readonly id: { readonly endOffset: number }; readonly position: number } | undefined,
): RaftResponse {
  if (readLog !== undefined && response.api === 'fetch') {
    return { ...response, records: node.read(readLog.from, readLog.until) };
  }
  if (readSnapshot === undefined || response.api !== 'fetch-snapshot') return response;
  // Each snapshot has ten bytes, in chunks of five.
  return { ...response, size: 10, unalignedRecords: new Uint8Array(5) };
}
