import { readFileSync } from 'node:fs';
import type { AppliedEntry, StoredRecord } from '@metad/eventsourcing';
import { systemClock as clock } from '@metad/client';
import {
  asLogIndex,
  asLogTime,
  asPartitionId,
  seededRandom,
  asRaftTerm,
  type LogIndex,
  type PartitionId,
} from '@metad/foundation';
import {
  directCallProjectionEventBus,
  ProjectionProcessor,
  openLiveProjectionVersions,
  sortAndValidateProjections,
  PgDatabase,
  getProjectionDefinition,
  type ProjectionLogEntrySource,
} from '@metad/projection';
import { Client } from 'pg';
import { KIND_PROJECTIONS } from '@metad/kinds/projections';
import { HistoryProjection } from '../../src/projection/history/history.projection.js';
import { migrateReadModel } from '../../src/projection/schema/read-model-schema.js';

/**
 * Measures the CPU time per command that one node's projections cost. All projections consume a
 * prepared log at a fixed rate and write to a real PostgreSQL server. The records are 10,000
 * resources with a 256-byte label that every change replaces. This is the worst case, because every
 * change updates the label index.
 *
 *     DATABASE_URL=postgres://… node dist/benchmark/projection/change-cost.js [rate] [seconds]
 *
 * The CPU time of the server's backends is read from /proc, so run this on the server's (Linux)
 * machine.
 */
const rate = Number(process.argv[2] ?? 3_000);
const seconds = Number(process.argv[3] ?? 8);
const records = 10_000;
const partitionCount = 8;
const stepMs = 5;
const url = process.env['DATABASE_URL'] ?? '';

/** A log that is generated in advance and revealed to readers in steps. */
class PreparedLog implements ProjectionLogEntrySource {
  readonly partitions: readonly PartitionId[];
  private readonly entries = new Map<PartitionId, AppliedEntry[]>();
  private readonly heads = new Map<PartitionId, number>();
  private readonly order: PartitionId[] = [];
  private readonly current = new Map<number, StoredRecord>();
  private readonly random = seededRandom(7);
  private listener: (partition: PartitionId) => void = () => undefined;
  private visible = 0;

  constructor(count: number) {
    this.partitions = Array.from({ length: partitionCount }, (_, at) => asPartitionId(at + 1));
    for (const partition of this.partitions) this.entries.set(partition, []);
    for (let at = 0; at < count; at += 1) {
      this.append(at < records ? at : this.random.below(records));
    }
  }

  /** Makes the next `count` entries visible to readers. */
  show(count: number): void {
    const until = Math.min(this.order.length, this.visible + count);
    for (; this.visible < until; this.visible += 1) {
      const partition = this.order[this.visible] as PartitionId;
      this.heads.set(partition, this.head(partition) + 1);
    }
    for (const partition of this.partitions) this.listener(partition);
  }

  head(partition: PartitionId): LogIndex {
    return asLogIndex(this.heads.get(partition) ?? 0);
  }

  async read(partition: PartitionId, after: LogIndex, entriesMax: number) {
    const until = Math.min(this.head(partition), after + entriesMax);
    return this.entries.get(partition)?.slice(after, until) ?? [];
  }

  onAdvance(listener: (partition: PartitionId) => void): () => void {
    this.listener = listener;
    return () => undefined;
  }

  private append(record: number): void {
    const partition = asPartitionId((record % partitionCount) + 1);
    const log = this.entries.get(partition) ?? [];
    const before = this.current.get(record) ?? null;
    const index = asLogIndex(log.length + 1);
    const time = asLogTime(1_790_000_000_000 + this.order.length);
    const [tenantId, resourceId] = [`t${record % 1_024}`, `r${record}`];
    const value = { tenantId, resourceId, node: 'node-1', labels: { value: this.text() } };
    const [kind, namespace, key] = ['resource', 'bench', `${tenantId}/${resourceId}`];
    const after: StoredRecord = {
      kind,
      namespace,
      key,
      version: (before?.version ?? 0) + 1,
      value,
      index,
      createdAt: before?.createdAt ?? time,
      updatedAt: time,
      ownership: null,
      lease: null,
    };
    this.current.set(record, after);
    const data = { ...value };
    const about = { type: 'ResourceAssigned', kind, namespace, key };
    const commandId = `0199d3a0-0000-7000-8000-${this.order.length.toString(16).padStart(12, '0')}`;
    log.push({
      partition,
      index,
      term: asRaftTerm(1),
      time,
      commandId,
      command: 'AssignResource',
      actor: null,
      provedBy: null,
      reason: null,
      rejected: null,
      changes: [{ ...about, version: after.version, data, before, after }],
      prolonged: [],
    });
    this.order.push(partition);
  }

  private text(): string {
    let text = '';
    while (text.length < 256) text += this.random.below(2 ** 31).toString(36);
    return text.slice(0, 256);
  }
}

/** Returns the CPU microseconds that this benchmark's PostgreSQL backends have used so far. */
async function serverMicros(client: Client): Promise<number> {
  const { rows } = await client.query<{ pid: number }>(
    `SELECT pid FROM pg_stat_activity WHERE application_name = 'metad change cost'`,
  );
  const nanos = rows.map(({ pid }) => readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ')[0]);
  return nanos.reduce((sum, one) => sum + Number(one) / 1_000, 0);
}

async function shown(log: PreparedLog, processor: ProjectionProcessor, count: number) {
  const each = Math.ceil((rate * stepMs) / 1_000);
  const started = performance.now();
  for (let done = 0; done < count; done += each) {
    log.show(Math.min(each, count - done));
    const dueMs = ((done + each) / rate) * 1_000 - (performance.now() - started);
    if (dueMs > 0) await new Promise((resolve) => setTimeout(resolve, dueMs));
  }
  const behind = (): boolean =>
    processor.versions.some(({ name }) => processor.lag(name)?.lagEntries(log.partitions) !== 0);
  while (behind()) await new Promise((resolve) => setTimeout(resolve, 20));
}

async function main(): Promise<void> {
  if (url === '') throw new Error('set DATABASE_URL to the PostgreSQL server to benchmark');
  const schema = `metad_cost_${process.pid}`;
  const options = { url, schema, connectionsMax: 1, statementTimeoutMs: 60_000 };
  await migrateReadModel(options);
  const database = new PgDatabase({ ...options, applicationName: 'metad change cost' });
  const client = new Client({ connectionString: url });
  await client.connect();
  const count = rate * seconds;
  const log = new PreparedLog(records + count);
  const definitions = sortAndValidateProjections(
    [...KIND_PROJECTIONS, HistoryProjection].flatMap(
      (type) => getProjectionDefinition(new type()) ?? [],
    ),
  );
  const versions = await openLiveProjectionVersions(database, definitions);
  const ports = { source: log, database, clock, incarnation: 'cost' };
  const processor = new ProjectionProcessor(
    { eventBus: directCallProjectionEventBus, ...ports, partitions: () => log.partitions },
    versions,
  );
  processor.start();
  try {
    await shown(log, processor, records);
    const [server, node] = [await serverMicros(client), process.cpuUsage()];
    await shown(log, processor, count);
    const { user, system } = process.cpuUsage(node);
    const ofNode = (user + system) / count;
    const ofServer = ((await serverMicros(client)) - server) / count;
    const sum = (ofNode + ofServer).toFixed(1);
    console.log(`${count} commands at ${rate}/s: ${sum} µs of CPU each`);
    console.log(`  node    ${ofNode.toFixed(1)} µs\n  server  ${ofServer.toFixed(1)} µs`);
  } finally {
    await processor.stop();
    await database.run({ text: `DROP SCHEMA ${schema} CASCADE` });
    await Promise.all([database.close(), client.end()]);
  }
}

await main();
