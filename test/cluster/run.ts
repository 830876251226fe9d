import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { seededRandom } from '@metad/foundation';
import { loadKeyHashFunction, PartitionMap } from '@metad/contract';
import { checkLeases } from './check/leases.js';
import type { Findings } from './check/verdict.js';
import { DATABASE_FAULT_KINDS, FAULT_KINDS } from './nemesis/fault.js';
import { MemberChanges } from './nemesis/member-changes.js';
import { Nemesis, unsupportedFaults } from './nemesis/nemesis.js';
import { planFaults } from './nemesis/plan.js';
import type { RunOptions } from './run-options.js';
import { MUTATIONS } from './plants/mutations.js';
import { packageRoot } from './process/metad-node.js';
import { Cluster } from './topology/cluster.js';
import { Administration } from './verify/administration.js';
import { checkHistory, checkLogs, type LogCheckResult } from './verify/check-history.js';
import { checkLists } from './verify/lists.js';
import { LogCollector } from './verify/log-collector.js';
import { loseADisk } from './verify/lost-disk.js';
import { awaitEvenPlacement } from './verify/placement.js';
import { rebuildAll } from './verify/rebuild.js';
import { awaitConvergence } from './verify/settled.js';
import { checkTables, projectionsCaughtUp } from './verify/tables.js';
import { checkWatches } from './verify/watches.js';
import { LeaseWorkload, leaseTtlMs } from './workload/lease-workload.js';
import { ALL_KINDS } from './workload/subject.js';
import { WatchWorkload } from './workload/watch-workload.js';
import { Workload } from './workload/workload.js';

const workers = 10;
const subjectsAtOnce = 12;
const pauseMsMax = 40;
const timeoutMs = 4_000;
const leaseEndMs = 2_000;

/** Starts a cluster, runs the workload under faults, and returns the results of all checks. */
export async function runCluster(
  options: RunOptions,
  directory: string,
  say: (line: string) => void,
): Promise<Findings> {
  await loadKeyHashFunction();
  const cluster = await Cluster.start({
    nodes: options.nodes,
    replicas: options.replicas,
    partitions: options.partitions,
    directory,
    imports: ['power-loss', 'mutate'].map(plantModule),
    // Mutations rewrite individual modules, so they need the unbundled program.
    program:
      options.plant in MUTATIONS
        ? join(packageRoot(), 'test/fixtures/unbundled-node.mjs')
        : undefined,
    environment: { METAD_PLANT: options.plant, METAD_SNAPSHOT_ENTRIES: '300' },
  });
  try {
    const urls = cluster.brokers.map((broker) => broker.url);
    const administration = await Administration.connect(urls, options.partitions);
    const findings = await exercise(cluster, administration, options, say);
    await administration.close();
    return findings;
  } finally {
    await cluster.stop();
  }
}

async function exercise(
  cluster: Cluster,
  administration: Administration,
  options: RunOptions,
  say: (line: string) => void,
): Promise<Findings> {
  const { seed, partitions } = options;
  const workload = new Workload({
    seed,
    brokerUrls: cluster.brokers.map((broker) => broker.url),
    map: PartitionMap.withEqualRanges(partitions),
    kinds: ALL_KINDS,
    workers,
    subjectsAtOnce,
    pauseMsMax,
    timeoutMs,
  });
  const watches = new WatchWorkload();
  await watches.start(cluster.brokers.map((broker) => broker.url));
  const logs = new LogCollector(administration, options.nodes, partitions);
  logs.start();
  workload.start();
  const leases = new LeaseWorkload(cluster.brokers.map((broker) => broker.url));
  leases.start();
  const nemesis = new Nemesis(cluster, administration, say);
  const members = new MemberChanges(cluster, administration, seededRandom(seed + 1), say);
  if (options.changeMembers) members.start();
  const faults = nemesis.carryOut(plan(cluster, options, say));
  await Promise.all([faults, sleep(options.minutes * 60_000)]);
  const violations = await members.stop();
  if (options.changeMembers) say(`members removed and added again ${members.completed}`);
  say('healing');
  try {
    // Healing restarts stopped nodes, but a node must survive a database fault without a restart.
    if (options.faults.some((kind) => DATABASE_FAULT_KINDS.includes(kind)))
      nemesis.lookForTheDead();
    await cluster.heal();
    await nemesis.resumeProjections();
    await Promise.all([workload.stop(), leases.stop()]);
    if (options.replicas !== 'all')
      await awaitEvenPlacement(administration, options, options.replicas);
    // Wait for leases to expire. Expiry writes log entries, and a leader change adds a grace period.
    await sleep(2 * leaseTtlMs + leaseEndMs);
    violations.push(
      ...(await awaitConvergence(administration, options.nodes, workload.history.acknowledged)),
    );
    await logs.finish();
  } catch (error) {
    violations.push(`after healing: ${String(error)}`);
  }
  await Promise.all([workload.stop(), leases.stop(), logs.stop()]);
  violations.push(...checkLeases(leases.grants, leaseTtlMs));
  say(`leases granted or renewed ${leases.grants.length}`);
  const { internalFaults } = workload.history;
  if (internalFaults > 0) violations.push(`${internalFaults} replies reported an internal error`);
  const histories = checkHistory(workload.history);
  const folded = checkLogs(workload.history, logs, partitions);
  if (violations.length === 0) {
    violations.push(...(await checkProjections(cluster, administration, options, folded.records)));
  }
  if (violations.length === 0) {
    violations.push(...(await checkWatches(cluster, watches.logs)));
    say(
      `changes received by each watch ${watches.logs.map(({ changes }) => changes.length).join(', ')}`,
    );
  }
  await watches.stop();
  if (violations.length === 0) {
    say('cutting power to all nodes and erasing one disk');
    violations.push(...(await loseADisk(cluster, administration, workload.history.acknowledged)));
  }
  say(`log entries ${folded.entries}, repeated commands in the log ${folded.repeated}`);
  return {
    violations: [...violations, ...nemesis.troubles, ...histories.violations, ...folded.violations],
    doubts: histories.doubts,
    counts: Object.fromEntries(workload.history.tally()),
  };
}

async function checkProjections(
  cluster: Cluster,
  administration: Administration,
  { nodes }: RunOptions,
  records: LogCheckResult['records'],
): Promise<string[]> {
  try {
    await projectionsCaughtUp(administration, nodes);
    const faults = [
      ...(await checkTables(cluster, records)),
      ...(await checkLists(administration, nodes, records)),
    ];
    if (faults.length > 0) return faults;
    // Tables maintained during the faults must equal tables rebuilt from the log.
    const rebuilt = await rebuildAll(administration, 0);
    return [...rebuilt, ...(await checkTables(cluster, records))];
  } catch (error) {
    return [`projections: ${String(error)}`];
  }
}

function plan(cluster: Cluster, options: RunOptions, say: (line: string) => void) {
  const unsupported = unsupportedFaults(cluster);
  const wanted = FAULT_KINDS.filter(
    (kind) => options.faults.includes(kind) && !unsupported.has(kind),
  );
  for (const [kind, reason] of unsupported) {
    if (options.faults.includes(kind)) say(`skipping unsupported fault ${kind}: ${reason}`);
  }
  const durationMs = options.minutes * 60_000;
  const { nodes, faultMsMax } = options;
  return planFaults(seededRandom(options.seed), { nodes, durationMs, kinds: wanted, faultMsMax });
}

const plantModule = (name: string): string =>
  pathToFileURL(join(import.meta.dirname, 'plants', `${name}.js`)).href;
