import { MetadError, type DetailedJobReport, holdsCurrentRecords } from '@metad/contract';
import { NODE_FLAG, subcommandWithRequestTimeout, type SubcommandAction } from '../action.js';
import {
  CliRejectedError,
  EXIT_CODES,
  IncompleteVerification,
  UsageError,
  type ExitCode,
} from '@metad/terminal/errors.js';
import { enumFlag, stringFlag, booleanFlag, integerFlag } from '../flags.js';
import { confirm } from '@metad/terminal/confirm.js';
import type { Printer } from '../output/printer.js';
import {
  fieldColumn,
  fieldColumns,
  timeColumn,
  markColumnToTruncateFirst,
  type OutputTableColumn,
  type OutputTableRow,
} from '../output/table.js';
import {
  nodeRepliesToTableRows,
  replyItemsToTableRows,
  type MetactlSession,
} from '../session/metactl-session.js';
import { showJobProgressUntilDone, type JobRow } from './follow-job.js';
import { RETRY_FLAGS, withRetries } from './scheduled-job.js';
import { startJobs } from './start-jobs.js';

const VERSION_COLUMNS = [
  fieldColumn('node'),
  fieldColumn('projection', 'name'),
  fieldColumn('version'),
];
const PROJECTION_COLUMNS = [
  ...VERSION_COLUMNS,
  fieldColumn('state'),
  fieldColumn('lag', 'lagEntries'),
  fieldColumn('lag ms', 'lagMs'),
  fieldColumn('reason'),
  fieldColumn('error'),
];
const CHECKPOINT_COLUMNS = [
  ...VERSION_COLUMNS,
  ...fieldColumns('partition', 'index', 'term', 'digest'),
];

const listed = async (
  session: MetactlSession,
  node: string | undefined,
): Promise<readonly OutputTableRow[]> =>
  nodeRepliesToTableRows(await session.each(node, 'projection', 'list'));

export const listProjections = subcommandWithRequestTimeout(
  { node: NODE_FLAG },
  async (session, { node }) =>
    session.printer.rows(await listed(session, node), PROJECTION_COLUMNS),
);

export const showProjectionStatus = subcommandWithRequestTimeout(
  { node: NODE_FLAG },
  async (session, { node }, wanted?: string) => {
    const all = await listed(session, node);
    const rows = all.filter(({ name }) => wanted === undefined || name === wanted);
    // The name may be that of a kind, which the nodes resolve.
    if (wanted !== undefined && rows.length === 0) {
      const answers = await session.each(node, 'projection', 'list', { name: wanted });
      rows.push(...nodeRepliesToTableRows(answers.filter(({ error }) => error === null)));
    }
    const { printer } = session;
    printer.rows(rows, PROJECTION_COLUMNS);
    if (printer.format !== 'table' || wanted === undefined) return;
    const checkpoints = rows.flatMap(({ node: of, name, version, checkpoints: items }) =>
      replyItemsToTableRows({ items }).map((each) => ({ node: of, name, version, ...each })),
    );
    printer.text('');
    printer.rows(checkpoints, CHECKPOINT_COLUMNS);
  },
);

const JOB_COLUMNS: readonly OutputTableColumn[] = [
  ...fieldColumns('jobId', 'kind', 'projection', 'node'),
  { title: 'state', of: (job) => stateOf(job as JobRow) },
  { title: 'proof', of: (job) => proofOf(job as JobRow) },
  timeColumn('began', 'createdAt'),
  markColumnToTruncateFirst({ title: 'reason', of: ({ reason, error }) => reason ?? error }),
];

export const listJobs = subcommandWithRequestTimeout(
  { node: NODE_FLAG },
  async (session, { node }) =>
    session.printer.rows(
      nodeRepliesToTableRows(await session.each(node, 'job', 'list')),
      JOB_COLUMNS,
    ),
);

const JOB_FLAGS = {
  node: NODE_FLAG,
  detach: booleanFlag('print the job id and return without waiting'),
};

/**
 * Defines a subcommand that starts a projection job. Without `--node`, it runs on one node at a
 * time.
 */
const jobSubcommand = (verb: string): SubcommandAction =>
  subcommandWithRequestTimeout(JOB_FLAGS, (session, { node, detach }, name) =>
    runJobOnEachNode(session, { verb, node, detach, request: { name } }),
  );
export const activateProjection = jobSubcommand('activate');
export const rollBackProjection = jobSubcommand('rollback');

const ALL_FLAG = booleanFlag(
  'run the job for every projection, with shared replays of the log, and print one JSON document',
);

const VERIFY_FLAGS = {
  all: ALL_FLAG,
  current: booleanFlag('verify only tables of current records; without a name, all of them'),
  ...JOB_FLAGS,
  quiet: booleanFlag('print only a summary and the jobs that have failed or found a defect'),
  ...RETRY_FLAGS,
};

export const verifyProjection = withRetries(
  subcommandWithRequestTimeout(VERIFY_FLAGS, async (session, values, name?: string) => {
    const { all, current, node, detach, quiet, retries = 0 } = values;
    if (name !== undefined && (quiet || retries > 0))
      throw new UsageError('--quiet and --retries need --all or --current, without a name');
    const job = { verb: 'verify', node, detach, request: {}, quiet, mayRetry: retries > 0 };
    await runJobs(session, job, { name, all, current });
  }),
);

const REBUILD_FLAGS = {
  source: enumFlag(
    '<source>',
    'where the replay starts; by default at the newest "snapshot", but the history replays the whole "log"',
    ['log', 'snapshot'],
  ),
  throttle: integerFlag('<n>', 'maximum number of changes per second', 1, 100_000_000),
  noActivate: booleanFlag('build the new version but do not activate it'),
  allNodes: booleanFlag(
    'start one job (on --node) that rebuilds the projection on every node in turn',
  ),
  all: ALL_FLAG,
  current: booleanFlag('rebuild only tables of current records; without a name, all of them'),
  ...JOB_FLAGS,
};

/** Rebuilds a projection: `metactl projection rebuild resource --node n2`. */
export const rebuildProjection = subcommandWithRequestTimeout(
  REBUILD_FLAGS,
  async (session, values, name?: string) => {
    const { all, current, throttle, noActivate, allNodes, detach } = values;
    if (current && values.source === 'log')
      throw new UsageError('--current cannot be combined with --source log');
    // Unlike the field `current`, the source is understood by nodes of every release.
    const source = current ? 'snapshot' : values.source;
    const activation = noActivate === true ? { activate: false } : {};
    const request = { source, throttle, ...activation, allNodes };
    // With `--all-nodes`, one node coordinates the job, which continues after metactl exits.
    const node = values.node ?? (allNodes === true ? (await session.writers())[0] : undefined);
    await runJobs(session, { verb: 'rebuild', node, detach, request }, { name, all, current });
  },
);

/**
 * Prints the SQL that creates the schema: `metactl schema print --role metad_node | psql
 * "$OWNERS_URL"`.
 */
export const printSchema = subcommandWithRequestTimeout(
  {
    role: stringFlag(
      '<role>',
      'database role that the nodes connect as, if it does not own the schema',
    ),
    node: NODE_FLAG,
  },
  async (session, { role, node }) => {
    const { script } = await session.admin(node ?? '_any', 'schema', 'print', { role });
    session.printer.text(String(script));
  },
);

export const adoptSchema = subcommandWithRequestTimeout(
  { yes: booleanFlag('do not ask for confirmation'), node: NODE_FLAG },
  async (session, { yes, node }) => {
    if (yes !== true) {
      await confirm(
        'Take over the tables in this PostgreSQL schema? The cluster that owns them now will no longer be able to answer list queries from them.',
      );
    }
    session.printer.rows(nodeRepliesToTableRows(await session.each(node, 'schema', 'adopt')));
  },
);

interface JobRequest {
  readonly verb: string;
  readonly node: string | undefined;
  readonly detach: true | undefined;
  readonly request: { readonly name: string };
}

type UnnamedJobRequest = Omit<JobRequest, 'request'> & {
  readonly request: object;
  readonly quiet?: true | undefined;
  /** True if the command is repeated when it throws `IncompleteVerification`. */
  readonly mayRetry?: boolean;
};

interface ProjectionSelection {
  readonly name: string | undefined;
  readonly all: true | undefined;
  readonly current: true | undefined;
}

/** Runs a job for the named projection, or for all projections. */
async function runJobs(
  session: MetactlSession,
  job: UnnamedJobRequest,
  { name, all, current }: ProjectionSelection,
): Promise<void> {
  if (name === undefined ? !all && !current : all)
    throw new UsageError('give either the name of a projection, or --all or --current');
  const isWanted = (projection: string): boolean => !current || holdsCurrentRecords(projection);
  if (name !== undefined && !isWanted(name))
    throw new UsageError(`${name} holds past changes, so --current excludes it`);
  if (name !== undefined)
    return runJobOnEachNode(session, { ...job, request: { name, ...job.request } });
  if (job.detach) throw new UsageError('--detach needs the name of a projection');
  return runJobForEachProjection(session, job, isWanted);
}

/**
 * Runs a job for every projection, and prints all results as one document. A job
 * that cannot be started or followed is listed as failed, and the remaining jobs still run.
 */
async function runJobForEachProjection(
  session: MetactlSession,
  job: UnnamedJobRequest,
  isWanted: (projection: string) => boolean,
): Promise<void> {
  const { verb } = job;
  const jobs: JobRow[] = [];
  const addFailure = (node: string, projection: string | null, error: unknown): void => {
    jobs.push({ node, kind: verb, projection, state: 'failed', reason: (error as Error).message });
  };
  for (const node of await nodesForJob(session, job)) {
    let names: readonly string[] = [];
    try {
      const reply = await session.admin(node, 'projection', 'list');
      names = replyItemsToTableRows(reply).map(({ name }) => String(name));
    } catch (error) {
      addFailure(node, null, error);
    }
    for await (const started of startJobs(session, node, job, names.filter(isWanted))) {
      const { name } = started;
      try {
        const title = job.quiet ? null : `${verb} ${name} on ${node}`;
        if ('error' in started) addFailure(node, name, started.error);
        else jobs.push(await showJobProgressUntilDone(session, node, started.jobId, title));
      } catch (error) {
        addFailure(node, name, error);
      }
    }
  }
  if (jobs.length === 0)
    throw new CliRejectedError(
      `there is no projection to ${verb}: the nodes run without a database`,
    );
  const exitCode = exitCodeOf(jobs);
  if (job.mayRetry && jobs.some(hasFailed) && jobs.every(isSound))
    throw new IncompleteVerification(describeFailures(jobs).join('; '));
  if (job.quiet) printSummary(session.printer, jobs);
  else session.printer.value({ ok: exitCode === EXIT_CODES.done, jobs });
  process.exitCode = exitCode;
}

/** Prints the verifications that need attention, and counts the others. */
function printSummary(printer: Printer, jobs: readonly JobRow[]): void {
  const bad = jobs.filter((job) => hasFailed(job) || !isSound(job));
  const ok = bad.length === 0;
  if (printer.format !== 'table') return printer.value({ ok, jobs: bad });
  for (const job of bad.filter((one) => !isSound(one))) {
    const { node, projection, jobId } = job;
    printer.record({ node, projection, ...verdictOf(job), jobId });
    printer.text('');
  }
  for (const failure of describeFailures(jobs)) printer.failure(failure);
  const passed = `${jobs.length - bad.length} of ${jobs.length} verifications have passed`;
  if (ok) printer.text(`ok: ${passed}`);
  else printer.failure(`failed: ${passed}`);
}

/** Returns one line for each node and cause, because an outage fails all jobs of a node alike. */
function describeFailures(jobs: readonly JobRow[]): string[] {
  const names = new Map<string, string[]>();
  for (const { node, projection, state, reason } of jobs.filter(hasFailed)) {
    const cause = `on ${String(node)}: ${reason ?? state}`;
    const name = typeof projection === 'string' ? projection : 'any projection';
    names.set(cause, [...(names.get(cause) ?? []), name]);
  }
  return [...names].map(([cause, failed]) => `could not verify ${failed.join(', ')} ${cause}`);
}

async function nodesForJob(
  session: MetactlSession,
  { verb, node }: Pick<JobRequest, 'verb' | 'node'>,
): Promise<readonly string[]> {
  if (node !== undefined) return [node];
  return verb === 'verify' ? session.nodes() : session.writers();
}

export function exitCodeOf(jobs: readonly JobRow[]): ExitCode {
  if (jobs.some(hasFailed)) return EXIT_CODES.serverFault;
  return jobs.every(isSound) ? EXIT_CODES.done : EXIT_CODES.degraded;
}

/**
 * Runs a projection job on one node at a time. A verification runs on every node, because each node
 * compares the tables with its own state machine. Other jobs run on only one node per database
 * schema, because nodes that share a schema share its tables. Nodes that use other schemas keep
 * serving queries in the meantime.
 */
async function runJobOnEachNode(
  session: MetactlSession,
  { node, ...work }: JobRequest,
): Promise<void> {
  const nodes = await nodesForJob(session, { verb: work.verb, node });
  if (nodes.length > 1) {
    const { verb, request } = work;
    const all = `${nodes.slice(0, -1).join(', ')} and ${nodes.at(-1)}`;
    session.printer.note(
      `running the ${verb} job for projection ${request.name} on ${all}, one node at a time (use --node to select one node)`,
    );
  }
  const refusals: unknown[] = [];
  for (const each of nodes) {
    try {
      await runJobOnNode(session, each, work);
    } catch (error) {
      // Skip a node that does not have the projection or the required version of its tables,
      // because the job may still succeed on other nodes.
      if (error instanceof MetadError && error.status === 404) refusals.push(error);
      else throw error;
    }
  }
  if (refusals.length === nodes.length) throw refusals[0];
}

async function runJobOnNode(
  session: MetactlSession,
  node: string,
  { verb, detach, request }: Omit<JobRequest, 'node'>,
): Promise<void> {
  const { printer } = session;
  const { jobId } = await session.admin(node, 'projection', verb, request);
  const about = { node, projection: request.name };
  if (detach === true) {
    printer.record({ ...about, jobId });
    return;
  }
  const startedAt = performance.now();
  const facts = await showJobProgressUntilDone(
    session,
    node,
    String(jobId),
    `${verb} ${request.name} on ${node}`,
  );
  const seconds = Number(((performance.now() - startedAt) / 1_000).toFixed(1));
  if (printer.format !== 'table') printer.record({ node, seconds, ...facts });
  else printer.record({ ...about, ...verdictOf(facts), seconds, jobId });
  if (facts.state === 'ready') {
    printer.note(
      `to activate the new version: metactl projection activate ${request.name} --node ${node}`,
    );
  }
  const exitCode = exitCodeOf([facts]);
  if (exitCode !== EXIT_CODES.done) process.exitCode = exitCode;
}

const reportOf = (facts: JobRow): DetailedJobReport => facts.report ?? {};
const hasFailed = ({ state }: JobRow): boolean => state === 'failed' || state === 'cancelled';
const isSound = (facts: JobRow): boolean => {
  const { verification } = reportOf(facts);
  return !verification || (verification.equal && verification.missingIndexes.length === 0);
};
const stateOf = ({ state, done = 0, total = 0 }: JobRow): string =>
  state === 'running' && total > 0 ? `${Math.floor((100 * done) / total)} %` : state;
const proofOf = (job: JobRow): string | null => {
  const { verification } = reportOf(job);
  return verification ? equality(verification.equal) : null;
};
const equality = (equal: boolean): string => (equal ? 'equal' : 'DIFFERS');

function describeLogChecks(checks: readonly { partition: number; equal: boolean }[]): string {
  const differing = checks.filter(({ equal }) => !equal).map(({ partition }) => partition);
  if (differing.length > 0) return `DIFFERS in partitions ${differing.join(', ')}`;
  if (checks.length === 0) return 'not compared';
  return `equal in ${checks.length} ${checks.length === 1 ? 'partition' : 'partitions'}`;
}

function verdictOf(facts: JobRow): OutputTableRow {
  const { kind, state, reason } = facts;
  const switchedTo = kind === 'rollback' ? 'the earlier version' : 'the new version';
  const {
    activated,
    equalsLive,
    differingRows,
    lostHistoryRows = 0,
    lostIndexes = [],
    verification,
  } = reportOf(facts);
  return {
    state,
    ...(reason !== undefined && { reason }),
    ...(verification && {
      version: verification.version,
      rows: verification.partitions.reduce((sum, { rows }) => sum + rows, 0),
      'state machine': equality(verification.equal),
      ...(verification.log && { 'replay of the log': describeLogChecks(verification.log) }),
      ...(verification.differences.length > 0 && { differences: verification.differences }),
      ...(verification.missingCheckpoints && {
        'missing checkpoints': verification.missingCheckpoints,
      }),
      ...(verification.viewDefects && { views: verification.viewDefects }),
      ...(verification.missingIndexes.length > 0 && {
        'missing indexes': verification.missingIndexes,
      }),
    }),
    ...(equalsLive !== undefined && {
      'version before': equalsLive === null ? 'not compared' : equality(equalsLive),
    }),
    ...((differingRows ?? 0) > 0 && { 'differing rows': differingRows }),
    ...(lostHistoryRows > 0 && {
      [activated ? 'history rows lost' : 'history rows to lose']: lostHistoryRows,
    }),
    ...Object.fromEntries(
      lostIndexes.map(({ name, node, statement, cause }) => [
        `lost index ${name}${node === undefined ? '' : ` on ${node}`}`,
        `${statement}; -- ${cause}`,
      ]),
    ),
    ...(activated !== undefined && {
      'in use': activated ? switchedTo : 'still the version before',
    }),
  };
}
