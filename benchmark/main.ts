import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { aggregates } from './control-plane/aggregates.js';
import { constraints } from './control-plane/constraints.js';
import { declaredCommands } from './control-plane/declared-commands.js';
import { example } from './control-plane/example.js';
import { idleJobs, kindChange } from './control-plane/kind-change.js';
import { moves } from './control-plane/moves.js';
import { ruleCost } from './control-plane/rule-cost.js';
import { reconciler } from './control-plane/reconciler.js';
import { customers } from './customers/customers.js';
import { isolation } from './customers/isolation.js';
import { fleet } from './fleet/fleet.js';
import { instructions } from './instructions/instructions.js';
import { interfaces } from './interfaces/interfaces.js';
import { ensureFolder } from './load/system-under-test.js';
import { baseline, BASELINE_LOADS } from './measures/baseline/baseline.js';
import { bucket } from './measures/bucket.js';
import { cacheFailover } from './measures/cache-failover.js';
import { cacheLoading } from './measures/cache-loading.js';
import { consensus } from './measures/consensus.js';
import { coordination } from './measures/coordination.js';
import { cutLink } from './measures/cut-link.js';
import { failover } from './measures/failover.js';
import { growth } from './measures/growth.js';
import { idle } from './measures/idle.js';
import { idleBoundedCaches, idleWatches } from './measures/idle-watches.js';
import { importRecords } from './measures/import.js';
import { overload } from './measures/overload.js';
import { manyPartitions } from './measures/partitions.js';
import { placement } from './measures/placement.js';
import { profile } from './measures/profile.js';
import { projection } from './measures/projection.js';
import { rebuild, rebuildAsLogGrows } from './measures/rebuild.js';
import { rebuildBesideRelease } from './measures/rebuild-beside-release.js';
import { rebuildUnderLoad } from './measures/rebuild-under-load.js';
import { trimming } from './measures/retention/retention.js';
import { backup } from './measures/lifecycle/backup.js';
import { layoutChange } from './measures/lifecycle/layout-change.js';
import { pauses } from './measures/lifecycle/pauses.js';
import { restart } from './measures/lifecycle/restart.js';
import { largeNamespace } from './measures/lifecycle/large-namespace.js';
import { members } from './measures/lifecycle/members.js';
import { secrets } from './measures/secrets.js';
import { silence } from './measures/silence.js';
import { slowLeader } from './measures/slow-leader.js';
import { tenants } from './measures/tenants.js';
import { transactions } from './measures/transactions.js';
import { wholeReads } from './measures/whole-reads.js';
import { versus } from './measures/versus.js';
import { lists } from './projection/lists.js';
import { placementLists } from './projection/placement-lists.js';
import { selectors } from './projection/selectors.js';
import type { VersusOptions } from './measures/versus.js';
import { assertCurrentEtcd, assertInstalled, CannotStart } from './peers/packages.js';
import { readModel } from './read-model/read-model.js';
import { README_TABLE } from './report/headlines.js';
import { printFigures, printReport } from './report/print.js';
import type { FigureReport, Report } from './report/report.js';
import { saveReport } from './report/save.js';
import { argumentsOf, COMPARISON } from './report/saved-results.js';
import { SECTIONS } from './report/sections.js';
import { writePages } from './report/write-pages.js';

const usage = `usage: npm run bench -- <what> [options]
A full run saves its result if docs/benchmarks.md shows that benchmark.
  projection | failover | idle | growth
  rebuild                 metactl's rebuilds and verifications of a real log, beside PostgreSQL's copies
  rebuild release         rebuilds of 300,000 placements and their history, in turn with the last release
  rebuild age             the jobs with --current after 300,000 and 900,000 moves
  rebuild load[-N]        rebuilds under full write load, with 8 and 1,024 partitions, or with N
  read-model [part]       a read model's rebuild beside subscriptions and a watch, and waitFor (rates);
                          a build of 300,000 rows (large); a single part is not saved
  partitions [release]    writes with 1,024 partitions compared with 8; a release's are not saved
  silence                 slow calls while a node or a zone is frozen, cut off or slow
  slow-leader             slow calls while the leader gets a twentieth of the CPU time, in ten runs
  cut-link                slow calls while the link between two of three zones is cut
  cache-failover          time until 100 caches are current after a node is killed or frozen
  cache-loading [part]    caches that load placements; the parts are one (Node, Go and etcd), million,
                          fifty and failover
  fleet [part,...]        CPU time per change for 200 and 1,000 readers (metad, etcd, jetstream,
                          subject), the wait for readers (wait) and a start from an old file (file);
                          selected parts are not saved
  bucket                  commands while a KV bucket of 100,000 keys is filled, and the delay of changes
  idle-watches            CPU time and messages of 1,000 idle watches
  idle-bounded-caches [release]  the same for 1,000 idle caches with maxStaleMs: 2000, on one
                          connection and on 1,000; a comparison with a release is not saved
  lists                   indexed list queries through the client, beside a bare SELECT
  placement-lists         the tenants of a cell, beside a bare SELECT, also during moves
  interfaces [part,...]   a lookup, list, write and transaction through client, buses, proxy, fetch, http
                          and go, with 1,000 and a million records; selected parts are not saved
  selectors               label selectors, ranges and sorting, compared with an equality filter
  import                  metactl import of 100,000 records, compared with puts to etcd
  restart                 CPU time of a restart with a million records
  secrets                 secret fields compared with plain texts, and the time of a rotation
  moves                   moves and placements through a reference, beside PostgreSQL with a trigger
  declared-commands       a declared move beside the equal patch; a counter beside update, etcd and PostgreSQL
  aggregates              a child's write under includes beside one without; a quiet namespace's p99
                          beside transactions of 1,000 and of 128 steps
  constraints             references and checks compared with plain puts, cascades, a new reference
  kind-change [n,...]     a change to a kind of 100,000 and 1,000,000 records, beside other writes;
                          without sizes, also idle-jobs
  idle-jobs [job,...]     change, bucket, remove, cascade and rotation on an idle cluster, beside a
                          client's batches
  reconciler              the delay of a reconciler's calls, its initial pass and its restart
  example [folder]        the example control plane on a trace, beside PostgreSQL, and under kills
  transactions            transactions in both layouts, compared with writes and with etcd's Txn
  whole-reads             the lag of tables and the latency of lists, beside transactions
  backup                  throughput during a backup of a million records, and the restore time
  layout-change           the pause for gathering 100,000 and 1,000,000 changes, and 100,000 records
  large-namespace         snapshot, catch-up, rebuild and restart of 600,000 records in both layouts
  pauses                  the longest pause of a node during each job on a million records
  rule-cost               CPU time of puts with a unique value or a new reference, in both layouts
  trimming                throughput with a retention policy, compared with none
  placement               memory and CPU per node: six nodes with three replicas against three nodes
  members                 latency while growing to five nodes, shrinking to three and killing nodes
  tenants                 one tenant's commands while another floods the same nodes
  customers               10,000 gathered namespaces beside one spread namespace: CPU time of creations,
                          a call to each at once, and the log entries of an idle back end
  isolation               a quiet customer's wait for its row beside a flood, and beside 20 parked customers
  overload [operation]    200, 2,000 and 20,000 callers, with this client and that of 0.6; the
                          operations are writes, transactions, lookups, lists and snapshots
  coordination            handover of locks and shards, and lock throughput compared with etcd
  versus all              one workload on metad without and with tables, on etcd, ZooKeeper and
                          JetStream KV, in alternating rounds, with the other systems paused
  versus etcd|zookeeper|jetstream
                          the same comparison with a single system
  readme                  the benchmarks that the README cites, and then page
  baseline <release>      this build against a release such as 0.3, in alternating rounds; it also
                          accepts a commit, a built checkout or its dist/src/main.js
  instructions [path]     machine instructions per write, counted by Valgrind; the paths are apply,
                          leader and rows, and the first two with -transactions or -moves appended
  consensus               Raft and its log without the service: 8, 1,024 and 10,000 partitions
  profile [outstanding]   a CPU profile of the metad nodes under commands
  profile-reads [outstanding]  the same under linearizable reads
  page                    regenerate the figures in the README and docs/benchmarks.md
options
  --quick                 one load (commands@256), within 100 s; nothing is saved
  --load NAME,...|all     the loads of baseline (commands):
                          ${BASELINE_LOADS.join(', ')}
  --no-projections        metad without SQL
  --partitions N          user partitions of metad (8)
  --rounds N              rounds in versus (5), coordination, placement, rebuild and overload (3), trimming (2),
                          in transactions and interfaces (5), partitions (8) and baseline (40),
                          kills in failover (20), runs in slow-leader (10)
  --node PATH             the \`node\` binary that runs metad (24 or newer, if available)`;

type Measure = (options: VersusOptions, argument: string) => Promise<Report | FigureReport | null>;

const MEASURES: Readonly<Record<string, Measure>> = {
  'cache-failover': cacheFailover,
  'cache-loading': cacheLoading,
  fleet: (options, parts) =>
    parts ? nothing(fleet(options, parts).then(printFigures)) : fleet(options, parts),
  bucket,
  'idle-watches': idleWatches,
  'idle-bounded-caches': (options, release) =>
    release
      ? nothing(idleBoundedCaches(options, release).then(printFigures))
      : idleBoundedCaches(options, release),
  instructions,
  consensus,
  projection,
  lists,
  'placement-lists': placementLists,
  interfaces: (options, parts) =>
    parts ? nothing(interfaces(options, parts).then(printFigures)) : interfaces(options, parts),
  selectors,
  rebuild: (options, load) => {
    const count = /^load-(\d+)$/.exec(load)?.[1];
    if (count) return rebuildUnderLoad(options, Number(count));
    if (load === 'age') return rebuildAsLogGrows(options);
    if (load === 'load') return rebuildUnderLoad(options, null);
    if (load === 'release') return rebuildBesideRelease(options);
    if (load) throw new CannotStart('rebuild accepts age, load, load-N or release');
    return rebuild(options);
  },
  'read-model': (options, part) =>
    part ? nothing(readModel(options, part).then(printFigures)) : readModel(options, part),
  failover,
  silence,
  'slow-leader': slowLeader,
  'cut-link': cutLink,
  idle,
  growth,
  partitions: (options, release) =>
    release
      ? nothing(manyPartitions(options, release).then(printFigures))
      : manyPartitions(options, release),
  secrets,
  moves,
  'declared-commands': declaredCommands,
  aggregates,
  constraints,
  'kind-change': kindChange,
  'idle-jobs': idleJobs,
  reconciler,
  transactions,
  'whole-reads': wholeReads,
  example,
  backup,
  'layout-change': layoutChange,
  'large-namespace': largeNamespace,
  pauses,
  'rule-cost': ruleCost,
  trimming,
  placement,
  restart,
  import: importRecords,
  members,
  tenants,
  customers,
  isolation,
  overload,
  coordination,
  versus,
  readme,
  baseline: (options, program) => nothing(baseline(options, program)),
  profile: (options, count) => nothing(profile(options, Number(count || 256), 'put')),
  'profile-reads': (options, count) => nothing(profile(options, Number(count || 256), 'get')),
  page: () => nothing(writePages()),
};

const isInManual = ({ what }: Report | FigureReport): boolean =>
  what === COMPARISON || SECTIONS.some((section) => section.what === what);

async function runAndReport(
  measure: Measure,
  options: VersusOptions,
  argument = '',
): Promise<void> {
  const report = await measure(options, argument);
  if (report && !options.quick && isInManual(report)) await saveReport(report);
  if (report && 'sides' in report) printReport(report);
  else if (report) printFigures(report);
}

/** Runs the benchmarks that the README cites. It takes long, so it first checks what they need. */
async function readme(options: VersusOptions): Promise<null> {
  assertCurrentEtcd();
  await assertInstalled(['metad', 'zookeeper']);
  for (const what of new Set(README_TABLE.rows.map((row) => row.what))) {
    const [name = '', argument] = argumentsOf(what).split(' ');
    const inFolder = { ...options, directory: ensureFolder(options, name) };
    await runAndReport(MEASURES[name] as Measure, inFolder, argument);
  }
  return nothing(writePages());
}

async function nothing(work: Promise<void>): Promise<null> {
  await work;
  return null;
}

/** Parses the command line. Prints the error and returns null if an option is invalid. */
function readArguments() {
  try {
    return parseArgs({
      allowPositionals: true,
      allowNegative: true,
      options: {
        quick: { type: 'boolean', default: false },
        projections: { type: 'boolean', default: true },
        partitions: { type: 'string', default: '8' },
        rounds: { type: 'string' },
        load: { type: 'string' },
        node: { type: 'string' },
      },
    });
  } catch (fault) {
    console.error(fault instanceof Error ? fault.message : fault);
    return null;
  }
}

async function main(): Promise<void> {
  const given = readArguments();
  const [what = '', argument = ''] = given?.positionals ?? [];
  const measure = MEASURES[what];
  if (given === null || !measure) {
    console.log(usage);
    process.exitCode = 1;
    return;
  }
  const { values } = given;
  const directory = mkdtempSync(join(tmpdir(), 'metad-bench-'));
  chmodSync(directory, 0o755); // PostgreSQL runs as another user.
  const { quick, projections, load, node: binary } = values;
  const partitions = Number(values.partitions);
  const rounds = values.rounds === undefined ? undefined : Number(values.rounds);
  const options = { quick, projections, partitions, rounds, load, binary, directory };
  try {
    await runAndReport(measure, options, argument);
  } catch (fault) {
    if (!(fault instanceof CannotStart)) throw fault;
    console.error(fault.message);
    process.exitCode = 1;
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

await main();
