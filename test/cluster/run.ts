import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { seededRandom } from '@metad/foundation';
import { loadKeyHashFunction, PartitionMap } from '@metad/contract';
import { checkLeases } from './check/leases.js';
import { judge, type Findings } from './check/verdict.js';
import { DATABASE_FAULT_KINDS, FAULT_KINDS } from './nemesis/fault.js';
import { LevelRaise } from './nemesis/level-raise.js';
import { MemberChanges } from './nemesis/member-changes.js';
import { Nemesis, unsupportedFaults } from './nemesis/nemesis.js';
import { planFaults } from './nemesis/plan.js';
import { ReplicaMoves } from './nemesis/replica-moves.js';
import { injectSilences } from './nemesis/silences.js';
import type { RunOptions } from './run-options.js';
import { MUTATIONS } from './plants/mutations.js';
import { packageRoot } from './process/metad-node.js';
import { Cluster, plantModule } from './topology/cluster.js';
import { Administration } from './verify/administration.js';
import { checkBank } from './verify/bank.js';
import { checkHistory, checkLogs, type LogCheckResult } from './verify/check-history.js';
import { checkLists } from './verify/lists.js';
import { LogCollector } from './verify/log-collector.js';
import { loseADisk } from './verify/lost-disk.js';
import { awaitNoOpenTransaction } from './verify/open-transactions.js';
import { awaitEvenPlacement } from './verify/placement.js';
import { rebuildAll } from './verify/rebuild.js';
import { awaitConvergence } from './verify/settled.js';
import { checkTables, projectionsCaughtUp } from './verify/tables.js';
import { checkWatches } from './verify/watches.js';
import { bankNamespace } from './workload/bank-client.js';
import { Bank } from './workload/bank.js';
import { LeaseWorkload, leaseTtlMs } from './workload/lease-workload.js';
import { ALL_KINDS, namespace } from './workload/subject.js';
import { WatchWorkload } from './workload/watch-workload.js';
import { Workload } from './workload/workload.js';

const workers = 10;
const subjectsAtOnce = 12;
const pauseMsMax = 40;
const timeoutMs = 4_000;
const leaseEndMs = 2_000;
const transfersMin = 20;
const racesMin = 5;
const extensionMs = 20_000;
const extensionsMax = 6;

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
    hasOneBroker: options.hasOneBroker,
    hasLinkProxies: options.silences.length > 0,
    imports: ['power-loss', 'slow-disk', 'mutate'].map(plantModule),
    // Mutations rewrite individual modules, so they need the unbundled program.
    program:
      options.plant in MUTATIONS
        ? join(packageRoot(), 'test/fixtures/unbundled-node.mjs')
        : undefined,
    environment: {
      METAD_PLANT: options.plant === 'none' ? 'previous-level' : options.plant,
      METAD_SNAPSHOT_ENTRIES: '300',
      METAD_GATHERED_NAMESPACES: options.spread ? 'none' : '*',
    },
  });
  try {
    const administration = await Administration.connect(cluster.brokerUrls, options.partitions);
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
  const { brokerUrls } = cluster;
  const workload = new Workload({
    seed,
    brokerUrls,
    map: PartitionMap.fromLayout({ partitions, gathered: { '*': !options.spread } }),
    // Resources have the most commands, and each command must succeed at least once.
    kinds: [...ALL_KINDS, 'resource', 'resource'],
    workers,
    subjectsAtOnce,
    pauseMsMax,
    timeoutMs,
  });
  const watches = [new WatchWorkload(namespace), new WatchWorkload(bankNamespace)];
  await Promise.all(watches.map((one) => one.start(brokerUrls)));
  const logs = new LogCollector(administration, options.nodes, partitions);
  logs.start();
  const bank = await Bank.start(
    brokerUrls,
    administration,
    workload.history,
    seededRandom(seed + 2),
  );
  workload.start();
  const leases = new LeaseWorkload(brokerUrls);
  leases.start();
  const transfers = bank.transfers.acknowledged;
  const countTransfers = (): number => transfers.inOnePartition + transfers.acrossPartitions;
  const raise =
    options.plant === 'none' ? new LevelRaise(cluster, administration, countTransfers, say) : null;
  await raise?.checkFoundingLevel();
  raise?.startAfter(options.minutes * 20_000);
  const nemesis = new Nemesis(cluster, administration, say);
  const members = new MemberChanges(cluster, administration, seededRandom(seed + 1), say);
  if (options.changeMembers) members.start();
  const moves = new ReplicaMoves(
    cluster.nodes.map(({ name }) => name),
    administration,
    seededRandom(seed + 3),
  );
  const movesReplicas =
    !options.changeMembers && options.replicas !== 'all' && options.replicas < options.nodes;
  if (movesReplicas) moves.start();
  const faults = nemesis.carryOut(plan(cluster, options, say));
  await Promise.all([faults, sleep(options.minutes * 60_000)]);
  const violations = await members.stop();
  if (options.changeMembers) say(`members removed and added again ${members.completed}`);
  await raise?.finish();
  if (options.silences.length > 0) {
    await cluster.heal();
    violations.push(
      ...(await injectSilences(cluster, options.silences, seededRandom(seed + 4), say)),
    );
  }
  const measure = (): Progress => ({
    counts: Object.fromEntries(workload.history.tally()),
    coverage: {
      ...(options.spread
        ? {
            'transfers across partitions': { count: transfers.acrossPartitions, min: transfersMin },
          }
        : { 'transfers in one partition': { count: transfers.inOnePartition, min: transfersMin } }),
      'transfers by declared commands': { count: bank.transfers.declaredTransfers, min: 1 },
      'races for a unique value': { count: bank.logins.decidedRaces, min: racesMin },
      'races for the one primary': { count: bank.primaries.decidedRaces, min: racesMin },
      ...(raise && { 'transfers after the raise': { count: raise.writesSince, min: 1 } }),
      ...(movesReplicas && { 'replica moves': { count: moves.completed, min: 1 } }),
    },
  });
  if (options.plant === 'none') await extendWhileInconclusive(measure, nemesis, options, say);
  const progress = measure();
  await moves.stop();
  say('healing');
  try {
    // Healing restarts stopped nodes, but a node must survive a database fault without a restart.
    if (options.faults.some((kind) => DATABASE_FAULT_KINDS.includes(kind)))
      nemesis.lookForTheDead();
    await cluster.heal();
    await nemesis.resumeProjections();
    await Promise.all([workload.stop(), leases.stop(), bank.stop()]);
    // Wait for leases to expire. Expiry writes log entries, and a leader change adds a grace period.
    const leasesExpired = sleep(2 * leaseTtlMs + leaseEndMs);
    if (movesReplicas) await nemesis.unpinVoters();
    if (options.replicas !== 'all')
      await awaitEvenPlacement(administration, options, options.replicas);
    await leasesExpired;
    await bank.finish();
    await awaitNoOpenTransaction(cluster);
    violations.push(
      ...(await awaitConvergence(administration, options.nodes, workload.history.acknowledged)),
    );
    await logs.finish();
  } catch (error) {
    violations.push(`after healing: ${String(error)}`);
  }
  await Promise.all([workload.stop(), leases.stop(), bank.stop(), logs.stop()]);
  await bank.client.close();
  violations.push(...checkLeases(leases.grants, leaseTtlMs));
  say(`leases granted or renewed ${leases.grants.length}`);
  const { internalFaults } = workload.history;
  if (internalFaults > 0) violations.push(`${internalFaults} replies reported an internal error`);
  const histories = checkHistory(workload.history, [bank.logins, bank.primaries]);
  const folded = checkLogs(workload.history, logs, partitions);
  if (violations.length === 0) {
    violations.push(
      ...(await checkProjections(cluster, administration, options, folded.records, bank)),
    );
  }
  for (const one of watches) {
    if (violations.length === 0) violations.push(...(await checkWatches(cluster, one)));
    const counts = [...one.logs, one.filtered].map(({ changes }) => changes.length);
    say(`changes received by each watch of ${one.namespace} ${counts.join(', ')}`);
    await one.stop();
  }
  violations.push(...bank.client.violations, ...bank.transfers.violations);
  if (!options.spread && transfers.acrossPartitions > 0)
    violations.push(`${transfers.acrossPartitions} gathered transfers used several partitions`);
  if (violations.length === 0) {
    say('cutting power to all nodes and erasing one disk');
    violations.push(...(await loseADisk(cluster, administration, workload.history.acknowledged)));
  }
  say(`log entries ${folded.entries}, repeated commands in the log ${folded.repeated}`);
  return {
    violations: [...violations, ...nemesis.troubles, ...histories.violations, ...folded.violations],
    doubts: histories.doubts,
    ...progress,
  };
}

type Progress = Pick<Findings, 'counts' | 'coverage'>;

/** On a slow machine, restarts can take most of the planned time. Each extension kills one node. */
async function extendWhileInconclusive(
  measure: () => Progress,
  nemesis: Nemesis,
  { faults, nodes }: RunOptions,
  say: (line: string) => void,
): Promise<void> {
  for (let extension = 0; extension < extensionsMax; extension += 1) {
    const [reason] = judge({ violations: [], doubts: [], ...measure() }).reasons;
    if (reason === undefined) return;
    say(`extending the run: ${reason}`);
    const fault = { kind: 'kill', nodes: [extension % nodes] } as const;
    const planned = faults.includes('kill') ? [{ at: extensionMs / 2, lasts: 500, fault }] : [];
    await Promise.all([nemesis.carryOut(planned), sleep(extensionMs)]);
  }
}

async function checkProjections(
  cluster: Cluster,
  administration: Administration,
  { nodes }: RunOptions,
  records: LogCheckResult['records'],
  bank: Bank,
): Promise<string[]> {
  try {
    await projectionsCaughtUp(administration, nodes);
    const faults = [
      ...(await checkTables(cluster, records)),
      ...(await checkBank(cluster, bank)),
      ...(await checkLists(administration, nodes, records)),
    ];
    if (faults.length > 0) return faults;
    // Tables maintained during the faults must equal tables rebuilt from the log.
    const rebuilt = await rebuildAll(administration, 0);
    return [
      ...rebuilt,
      ...(await checkTables(cluster, records)),
      ...(await checkBank(cluster, bank)),
    ];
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
    if (!options.faults.includes(kind)) continue;
    if (options.needsEveryFault) throw new Error(`the fault ${kind} cannot be injected: ${reason}`);
    say(`skipping unsupported fault ${kind}: ${reason}`);
  }
  const durationMs = options.minutes * 60_000;
  const { nodes, faultMsMax } = options;
  return planFaults(seededRandom(options.seed), { nodes, durationMs, kinds: wanted, faultMsMax });
}
