import { execFileSync } from 'node:child_process';

/** A node's id, or this process, which runs all clients. */
export type Host = number | 'client';

/** Packets that `to` discards on arrival, so that their sender notices nothing. */
export interface Drop {
  readonly to: Host;
  /** Default: every other host. */
  readonly from?: Host;
  /** The destination port. Default: all. */
  readonly port?: number;
  /** The share of the packets, chosen at random. Default: 100. */
  readonly percent?: number;
}

const CLIENT_HOST = 100;
let networks = 0;

/** The reason why this process cannot create a {@link Network}; undefined if it can. */
export function networkUnavailableReason(): string | undefined {
  if (process.env['TRUNKLINE_ISOLATED_DIR'] !== undefined) return undefined;
  return process.env['TRUNKLINE_NO_NAMESPACES'] ?? 'it needs the namespaces that npm run test:clusters creates';
}

/**
 * One network namespace for each node, joined by a bridge, with faults made by nftables. Unlike behind a proxy, TCP
 * retransmits and backs off. It works only under isolate.sh, so that no rule can reach the machine's own network.
 */
export class Network {
  readonly #name = `net${process.pid}x${++networks}`;
  readonly #subnet = `10.${process.pid % 256}.${networks % 256}`;
  readonly #filtered = new Set<Host>();

  constructor(readonly ids: readonly number[]) {
    const reason = networkUnavailableReason();
    if (reason !== undefined) throw new Error(reason);
    const bridge = this.#name;
    this.#run('client', 'ip -batch -', [
      `link add ${bridge} type bridge`,
      `addr add ${this.address('client')}/24 dev ${bridge}`,
      `link set ${bridge} up`,
      ...ids.flatMap((id) => [
        `netns add ${this.#namespace(id)}`,
        `link add ${this.#namespace(id)} type veth peer name eth0 netns ${this.#namespace(id)}`,
        `link set ${this.#namespace(id)} master ${bridge} up`,
      ]),
    ]);
    for (const id of ids)
      this.#run(id, 'ip -batch -', ['link set lo up', `addr add ${this.address(id)}/24 dev eth0`, 'link set eth0 up']);
  }

  address(host: Host): string {
    return `${this.#subnet}.${host === 'client' ? CLIENT_HOST : host}`;
  }

  /** The command line that runs `command` on a host. The process keeps its id. */
  commandOn(host: Host, command: readonly string[]): string[] {
    // `ip netns exec` would copy the mounts, so that one node could keep another's volume from being unmounted.
    return host === 'client' ? [...command] : ['nsenter', `--net=/run/netns/${this.#namespace(host)}`, ...command];
  }

  drop(drops: readonly Drop[]): void {
    for (const host of new Set(drops.map(({ to }) => to))) {
      const own = drops.filter(({ to }) => to === host);
      const rules = own.map(({ from, port, percent }) => {
        const source = from === undefined ? `!= ${this.address(host)}` : this.address(from);
        const share = percent === undefined ? '' : `numgen random mod 100 < ${percent}`;
        return `iifname != "lo" ip saddr ${source} ${port === undefined ? '' : `tcp dport ${port}`} ${share} drop`;
      });
      const chain = ['chain input {', 'type filter hook input priority 0;', ...rules, '}'];
      this.#run(host, 'nft -f -', [`table ip ${this.#name} {`, ...chain, '}']);
      this.#filtered.add(host);
    }
  }

  /** Removes every drop. */
  heal(): void {
    for (const host of this.#filtered) this.#run(host, 'nft -f -', [`delete table ip ${this.#name}`]);
    this.#filtered.clear();
  }

  close(): void {
    this.heal();
    const namespaces = this.ids.map((id) => `netns del ${this.#namespace(id)}`);
    this.#run('client', 'ip -batch -', [...namespaces, `link del ${this.#name}`]);
  }

  #namespace(id: number): string {
    return `${this.#name}n${id}`;
  }

  #run(host: Host, tool: string, script: readonly string[]): void {
    const [file, ...args] = this.commandOn(host, tool.split(' '));
    execFileSync(file!, args, { input: `${script.join('\n')}\n` });
  }
}
