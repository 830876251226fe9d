import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { baseline } from './measures/baseline.js';
import { alone } from './measures/commands.js';
import { consensus } from './measures/consensus.js';
import { failover } from './measures/failover.js';
import { growth } from './measures/growth.js';
import { idle } from './measures/idle.js';
import { lookUps } from './measures/look-ups.js';
import { measurePeer } from './measures/peer-alone.js';
import { ownKind } from './measures/own-kind.js';
import { profile } from './measures/profile.js';
import { projection } from './measures/projection.js';
import { rebuild } from './measures/rebuild.js';
import { backup } from './measures/lifecycle/backup.js';
import { recovery } from './measures/lifecycle/recovery.js';
import { members } from './measures/lifecycle/members.js';
import { tenants } from './measures/tenants.js';
import { takeOver } from './projection/take-over.js';
import { versus } from './measures/versus.js';
import { lists } from './projection/lists.js';
import { tables } from './projection/tables.js';
import type { VersusOptions } from './measures/versus.js';
import { watch } from './measures/watch.js';
import { CannotStart } from './peers/packages.js';
import type { PeerName } from './peers/peer.js';
import { writePage } from './report/page.js';
import { printFigures, printReport } from './report/print.js';
import type { FigureReport, Report } from './report/report.js';
import { saveReport } from './report/save.js';

const usage = `usage: npm run bench -- <what> [options]
  commands | reads        metad by itself: closed and open loops, with and without projections
  watch | look-ups | projection | rebuild | failover | idle | recovery | growth
  tables                  commands without tables, with those of the cluster, with one set a node
  lists                   lists by an index through the client, beside a bare select
  own-kind                a kind that an application applied, beside a built-in one
  backup                  a million records: what it costs while it is made, and a restore of it
  members                 three nodes, five, three others, under load, while leaders are killed
  tenants                 one tenant's commands while another floods the same nodes
  take-over               shared tables whose writer is killed, and lists on the other nodes
  versus all              the same work on metad without and with tables, on etcd, ZooKeeper and
                          JetStream KV, in turns, while the others stand still
  versus etcd|zookeeper|jetstream|postgres|ceiling
                          the same with one of them
  baseline <main.js>      this build against another one's dist/src/main.js, in alternating rounds
  consensus               Raft and its log without the service: 8, 1,024 and 10,000 partitions
  ceiling                 a bare replication loop by itself: what this machine could do
  alone <peer>            any peer by itself
  profile [outstanding]   where the time of metad's nodes goes
  page                    update the figures in docs/benchmarks.md from the saved results
options
  --quick                 one load (commands@256), within 100 s; nothing is saved
  --no-projections        metad without SQL
  --partitions N          user partitions of metad (8)
  --rounds N              turns in versus (3), kills in failover and take-over (20)
  --node PATH             the program \`node\` of metad's nodes (24 or newer, if it can be had)`;

type Measure = (options: VersusOptions, argument: string) => Promise<Report | FigureReport | null>;

const MEASURES: Readonly<Record<string, Measure>> = {
  commands: (options) => alone('commands', options),
  reads: (options) => alone('reads', options, [false]),
  watch,
  'look-ups': lookUps,
  consensus,
  projection,
  tables,
  lists,
  rebuild,
  failover,
  idle,
  growth,
  'own-kind': ownKind,
  backup,
  recovery,
  members,
  tenants,
  'take-over': takeOver,
  versus,
  baseline: (options, program) => nothing(baseline(options, program)),
  ceiling: (options) => nothing(measurePeer('ceiling', options)),
  alone: (options, peer) => nothing(measurePeer(peer as PeerName, options)),
  profile: (options, outstanding) => nothing(profile(options, Number(outstanding || 256))),
  page: () => nothing(writePage()),
};

async function nothing(work: Promise<void>): Promise<null> {
  await work;
  return null;
}

/** Null, and a line that says why, for options that there are not. */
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
  const { quick, projections, node: binary } = values;
  const partitions = Number(values.partitions);
  const rounds = values.rounds === undefined ? undefined : Number(values.rounds);
  const options = { quick, projections, partitions, rounds, binary, directory };
  try {
    const report = await measure(options, argument);
    if (report && !quick) saveReport(report);
    if (report && 'sides' in report) printReport(report);
    else if (report) printFigures(report);
  } catch (fault) {
    if (!(fault instanceof CannotStart)) throw fault;
    console.error(fault.message);
    process.exitCode = 1;
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

await main();
