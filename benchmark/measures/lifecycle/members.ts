import { setTimeout as sleep } from 'node:timers/promises';
import { MetadClient } from '@metad/client';
import { eventually } from '../../../test/cluster/process/child.js';
import { ensureFolder } from '../../load/system-under-test.js';
import { startMetad, type MetadServers } from '../../peers/metad/servers.js';
import { describeMachine } from '../../report/machine.js';
import type { FigureReport } from '../../report/report.js';
import type { VersusOptions } from '../versus.js';

const clients = 64;
const steadyMs = 5_000;
const changeMsMax = 120_000;

/**
 * Measures the longest command latency, including client retries, while the cluster grows from
 * three nodes to five and shrinks to a different three. A node is killed with SIGKILL after each
 * change.
 */
export async function members(options: VersusOptions): Promise<FigureReport> {
  const directory = ensureFolder(options, 'metad');
  const servers = await startMetad({ ...options, directory });
  const client = await MetadClient.connect({ servers: [servers.natsUrl], namespace: 'bench' });
  const load = new Load(client);
  try {
    const steady = await load.during(() => sleep(steadyMs));
    const grown = await load.during(async () => {
      const names = ['n4', 'n5'];
      const starting = names.map((name) => servers.another(name).start());
      for (const node of names) await change(servers, 'add', node);
      await Promise.all(starting);
      await eventually('five voters', () => haveVoters(servers, 5), changeMsMax);
    });
    const killed = await load.during(() => killBusiest(servers));
    const shrunk = await load.during(async () => {
      for (const node of ['n1', 'n2']) await change(servers, 'remove', node);
      await eventually('three voters', () => haveVoters(servers, 3), changeMsMax);
    });
    const killedAgain = await load.during(() => killBusiest(servers));
    const row = (name: string, value: number) => ({ name, unit: 'ms', value: Math.round(value) });
    const rows = [
      row('three nodes', steady),
      row('three become five', grown),
      row('a leader of five is killed', killed),
      row('five become three others', shrunk),
      row('a leader of these is killed', killedAgain),
    ];
    const note = `longest of all commands, of ${clients} clients; ${await load.end()} in all`;
    return { what: 'members', machine: describeMachine(), note, rows };
  } finally {
    await client.close();
    await servers.stop();
  }
}

/** Concurrent clients that each send `AssignResource` commands sequentially. */
class Load {
  private longest = 0;
  private sent = 0;
  private isOver = false;
  private readonly all: Promise<unknown>;

  constructor(private readonly client: MetadClient) {
    this.all = Promise.all(Array.from({ length: clients }, (_, at) => this.go(at)));
  }

  /** Runs `work` and returns the longest latency of the commands that completed during it. */
  async during(work: () => Promise<unknown>): Promise<number> {
    this.longest = 0;
    const startedAt = performance.now();
    await work();
    const seconds = ((performance.now() - startedAt) / 1_000).toFixed(1);
    console.log(`  ${seconds} s, longest command ${Math.round(this.longest)} ms`);
    return this.longest;
  }

  async end(): Promise<number> {
    this.isOver = true;
    await this.all;
    return this.sent;
  }

  private async go(at: number): Promise<void> {
    while (!this.isOver) {
      this.sent += 1;
      const startedAt = performance.now();
      const data = { tenantId: `t${at}`, resourceId: `r${this.sent % 100}`, node: `n${this.sent}` };
      await this.client.command('AssignResource', data, { timeoutMs: changeMsMax });
      this.longest = Math.max(this.longest, performance.now() - startedAt);
    }
  }
}

interface Member {
  readonly node: string;
  readonly state: string;
  readonly votes: number;
}

async function change(servers: MetadServers, verb: string, node: string): Promise<void> {
  await eventually(`${verb} ${node}`, async () => {
    const reply = (await servers.admin('_any', 'member', verb, { node })) as { error?: unknown };
    return reply.error === undefined ? true : null;
  });
}

/**
 * Returns true if the cluster has `count` members and all vote in the same number of partitions.
 */
async function haveVoters(servers: MetadServers, count: number): Promise<true | null> {
  const reply = (await servers.admin('_any', 'member', 'list')) as { items?: readonly Member[] };
  const { items = [] } = reply;
  const areWhole = items.every(({ votes }) => votes === items[0]?.votes && votes > 0);
  return items.length === count && areWhole ? true : null;
}

async function killBusiest(servers: MetadServers): Promise<void> {
  const { items } = (await servers.admin('_any', 'member', 'list')) as { items: readonly Member[] };
  const names = items.map(({ node }) => node);
  const victim = servers.nodes.find(({ name }) => names.includes(name));
  if (victim === undefined) throw new Error('no node is a member');
  await victim.end('SIGKILL');
  await sleep(steadyMs);
  await victim.start();
}
