import { setTimeout as sleep } from 'node:timers/promises';
import { MetadClient } from '@metad/client';
import { parseLogPosition } from '@metad/contract';
import pg from 'pg';
import { eventually } from '../../test/cluster/process/child.js';
import { median } from '../load/rounds.js';
import { ensureFolder } from '../load/system-under-test.js';
import { partitionOfRecord, tenantOf } from '../peers/metad/client.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { FigureReport } from '../report/report.js';
import type { VersusOptions } from '../measures/versus.js';

const namespace = 'bench';
const everyMs = 20;
/** The tables count as late when their lag exceeds this many milliseconds. */
const lateMs = 250;
const roundMsMax = 20_000;
const settleMs = 3_000;
const startMsMax = 60_000;
const lists = 200;
const killsWanted = 20;

/**
 * Benchmarks tables shared by three nodes. Measures the latency of a list query right after a
 * command, on the writing node and on the others, and how long the tables lag after the writing
 * node is killed with SIGKILL.
 */
export async function takeOver(options: VersusOptions): Promise<FigureReport> {
  const { rounds = killsWanted } = options;
  const directory = ensureFolder(options, 'metad');
  const environment = { METAD_TABLES: 'shared', DATABASE_SCHEMA: 'metad' };
  const servers = await startMetad({ ...options, directory, projections: true, environment });
  const client = await MetadClient.connect({ servers: [servers.natsUrl], namespace });
  const tables = new pg.Client({ connectionString: servers.databaseUrl ?? '' });
  await tables.connect();
  const kills: Round[] = [];
  try {
    await eventually('the tables', () => haveTables(servers), startMsMax);
    const waits = await listsAfterCommands(servers, client);
    for (let round = 0; round < rounds; round += 1) {
      kills.push(...(await killWriter(servers, client, tables, options.partitions)));
      console.log(`  kill ${round + 1}: ${JSON.stringify(kills.at(-1))}`);
    }
    const of = (pick: (round: Round) => number): number => Math.round(median(kills.map(pick)));
    const worst = Math.max(...kills.map(({ lateForMs }) => lateForMs));
    const rows = [
      { name: 'a list on the writer, after its command', unit: 'ms', value: median(waits.writer) },
      { name: 'a list on another node, likewise', unit: 'ms', value: median(waits.others) },
      { name: 'the same, p99', unit: 'ms', value: highest(waits.others, 0.99) },
      { name: 'writer killed: another leads', unit: 'ms', value: of((one) => one.ledMs) },
      { name: 'its rows are in the tables', unit: 'ms', value: of((one) => one.writtenMs) },
      {
        name: `until then, more than ${lateMs} ms late for`,
        unit: 'ms',
        value: of((r) => r.lateForMs),
      },
      { name: 'the same, at worst', unit: 'ms', value: Math.round(worst) },
    ].map((row) => ({ ...row, value: Math.round(row.value * 10) / 10 }));
    const note = `${lists} lists at light load; medians over the partitions of ${rounds} kills`;
    return { what: 'take-over', machine: describeMachine(), note, rows };
  } finally {
    await tables.end();
    await client.close();
    await servers.stop();
  }
}

const highest = (values: readonly number[], part: number): number =>
  [...values].sort((a, b) => a - b)[Math.floor((values.length - 1) * part)] ?? 0;

const assign = (client: MetadClient, record: number, serial: number) =>
  client.command('AssignResource', {
    tenantId: tenantOf(record),
    resourceId: `r${record}`,
    node: `node-${serial}`,
  });

async function haveTables(servers: MetadServers): Promise<boolean> {
  const asked = servers.nodes.map(({ name }) => servers.admin(name, 'projection', 'list'));
  const listed = await Promise.all(asked);
  const items = listed.flatMap((one) => (one as { items: { state: string }[] }).items);
  return items.every(({ state }) => state === 'live');
}

interface Described {
  readonly items: readonly { readonly partition: number; readonly leader: string | null }[];
}

async function leadersOf(servers: MetadServers, node: string): Promise<Map<number, string>> {
  const { items } = (await servers.admin(node, 'partition', 'describe')) as Described;
  return new Map(items.map(({ partition, leader }) => [partition, leader ?? '']));
}

async function listsAfterCommands(servers: MetadServers, client: MetadClient) {
  const leaders = await leadersOf(servers, 'n1');
  const waits = { writer: [] as number[], others: [] as number[] };
  for (let turn = 0; turn < lists; turn += 1) {
    const { position } = await assign(client, turn, turn);
    const [partition = 0] = parseLogPosition(position).indexes.keys();
    const node = servers.nodes[turn % servers.nodes.length];
    const body = { consistency: 'session', position, params: { node: `node-${turn}` } };
    const startedAt = performance.now();
    const url = `http://127.0.0.1:${node?.options.httpPort}/api/v1/queries/${namespace}`;
    const response = await fetch(`${url}/ListResources`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    });
    const reply = (await response.json()) as { items?: readonly object[] };
    if (reply.items?.length !== 1) throw new Error(`${node?.name}: ${JSON.stringify(reply)}`);
    const wait = performance.now() - startedAt;
    (leaders.get(partition) === node?.name ? waits.writer : waits.others).push(wait);
    await sleep(50 + (turn % 7) * 20);
  }
  return waits;
}

/** Recovery times of one partition, measured from the SIGKILL. */
interface Round {
  /** Time until the first acknowledgement of a command sent after the kill. */
  readonly ledMs: number;
  /** Time until the tables contained the first command acknowledged after the kill. */
  readonly writtenMs: number;
  /** Total time during recovery in which the tables lagged by more than `lateMs`. */
  readonly lateForMs: number;
}

async function killWriter(
  servers: MetadServers,
  client: MetadClient,
  tables: pg.Client,
  partitions: number,
): Promise<Round[]> {
  const leaders = [...(await leadersOf(servers, 'n1'))].filter(([partition]) => partition > 0);
  const led = (name: string) => leaders.filter(([, leader]) => leader === name).length;
  const victim = [...servers.nodes].sort((a, b) => led(b.name) - led(a.name))[0];
  if (!victim) throw new Error('the cluster has no nodes');
  const wanted = leaders.filter(([, leader]) => leader === victim.name).map(([one]) => one);
  const writers = wanted.map((partition) => new Writer(client, partition, partitions));
  await sleep(1_000);
  const killedAt = performance.now();
  victim.signal('SIGKILL');
  for (const writer of writers) writer.killedAt = killedAt;
  while (writers.some((one) => !one.isOver) && performance.now() < killedAt + roundMsMax) {
    const { rows } = await tables.query<{ partition: number; index: string }>(
      `SELECT partition, index FROM metad.checkpoint WHERE projection = 'resource'`,
    );
    const held = new Map(rows.map(({ partition, index }) => [partition, Number(index)]));
    for (const writer of writers) writer.look(held.get(writer.partition) ?? 0);
    await sleep(5);
  }
  await Promise.all(writers.map((writer) => writer.stop()));
  await victim.end('SIGKILL');
  await victim.start();
  await sleep(settleMs);
  return writers.map((writer) => writer.round());
}

interface Acknowledged {
  readonly index: number;
  readonly at: number;
}

/** Sends a command to one partition every 20 ms and tracks how far the tables lag behind. */
class Writer {
  killedAt = Infinity;
  private unseen: Acknowledged[] = [];
  private first: Acknowledged | null = null;
  private writtenAt = Infinity;
  private lookedAt = performance.now();
  private lateForMs = 0;
  private readonly timer: NodeJS.Timeout;
  private readonly sent = new Set<Promise<void>>();

  constructor(
    private readonly client: MetadClient,
    readonly partition: number,
    partitions: number,
  ) {
    let record = 0;
    while (partitionOfRecord(record, partitions, 'resource') !== partition) record += 1;
    let serial = 0;
    this.timer = setInterval(() => {
      serial += 1;
      const sent = this.write(record, serial).finally(() => this.sent.delete(sent));
      this.sent.add(sent);
    }, everyMs);
  }

  /** True one second after the new leader's first command reached the tables. */
  get isOver(): boolean {
    return performance.now() > this.writtenAt + 1_000;
  }

  look(held: number): void {
    const now = performance.now();
    this.unseen = this.unseen.filter(({ index }) => index > held);
    const oldest = Math.min(now, ...this.unseen.map(({ at }) => at));
    const isAwaited = now > this.killedAt && this.writtenAt === Infinity;
    if (isAwaited && now - oldest > lateMs) this.lateForMs += now - this.lookedAt;
    if (isAwaited && this.first && held >= this.first.index) this.writtenAt = now;
    this.lookedAt = now;
  }

  async stop(): Promise<void> {
    clearInterval(this.timer);
    await Promise.all(this.sent);
  }

  round(): Round {
    const { first, writtenAt, killedAt, lateForMs } = this;
    if (!first)
      throw new Error(`partition ${this.partition} acknowledged no command after the kill`);
    return { ledMs: first.at - killedAt, writtenMs: writtenAt - killedAt, lateForMs };
  }

  private async write(record: number, serial: number): Promise<void> {
    const sentAt = performance.now();
    const { position } = await assign(this.client, record, serial);
    const [index = 0] = parseLogPosition(position).indexes.values();
    const acknowledged = { index, at: performance.now() };
    this.unseen.push(acknowledged);
    if (sentAt > this.killedAt) this.first ??= acknowledged;
  }
}
