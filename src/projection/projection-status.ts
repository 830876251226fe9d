import { formatLogPosition } from '@metad/contract';
import type { PartitionId } from '@metad/foundation';
import type { ProjectionStopReason } from '@metad/projection';
import type { ProjectionEngineDependencies } from './projection-ports.js';
import type { ProjectionRuntime } from './projection-runtime.js';

/** The error that has stopped one projection. */
export interface ProjectionFailure {
  readonly message: string;
  /** PostgreSQL's error code, or null if the error did not come from a write to the live tables. */
  readonly sqlState: string | null;
  /** The record that could not be projected, or null if the error was not traced to one. */
  readonly record: {
    readonly kind: string;
    readonly namespace: string;
    readonly id: string;
  } | null;
  /** The log position of the record's failing change. */
  readonly position: string | null;
}

/** The status of one projection on this node, as reported to operators. */
export interface ProjectionStatus {
  readonly name: string;
  /**
   * The version number of the projection's live tables, or 0 before the database has been reached.
   */
  readonly version: number;
  readonly state:
    /** The node has not yet connected to the projection database. */
    | 'connecting'
    | 'live'
    /**
     * The database is unreachable, a table is locked, or no replica of a partition is connected to
     * the database. `reason` has the details.
     */
    | 'waiting'
    /** The projection stopped because its handler failed or its rows were rejected. No event is skipped. */
    | 'halted'
    /**
     * The tables are being rebuilt, because they lag too far behind the Raft log to catch up or
     * were created by an older release.
     */
    | 'detached'
    /**
     * The rows were built from a different Raft log than this cluster's. Queries cannot read them,
     * and the tables are being rebuilt.
     */
    | 'foreign'
    /** An operator has paused the projection. */
    | 'paused';
  readonly checkpoints: readonly {
    readonly partition: number;
    readonly index: number;
    readonly term: number;
    readonly digest: string;
    readonly rows: number;
    readonly position: string;
  }[];
  /** True if the tables show every transaction completely or not at all. */
  readonly isWhole: boolean;
  readonly lagEntries: number;
  readonly lagMs: number;
  /** Milliseconds since the processor's loop was last active. */
  readonly heartbeatAgeMs: number;
  readonly reason?: string;
  /** True if the node cannot open the database until an operator removes `reason`. */
  readonly isMisconfigured?: boolean;
  /** Present while the view cannot be replaced. It gives the reason, such as an open transaction. */
  readonly viewWait?: string;
  readonly failure: ProjectionFailure | null;
}

const FAULT_STATES = {
  handler: 'halted',
  rejected: 'halted',
  unavailable: 'waiting',
  compacted: 'detached',
  referenced: 'detached',
  outdated: 'detached',
  ahead: 'detached',
  foreign: 'foreign',
  locked: 'waiting',
  missing: 'detached',
  paused: 'paused',
} as const;
const PROCESSOR_STATES = {
  starting: 'connecting',
  running: 'live',
  waiting: 'waiting',
  stopped: 'waiting',
} as const;

/** The status reason of a projection whose first table is still being built. */
export const INITIAL_BUILD_STATUS_MESSAGE = 'the first table of the projection is being built';

function failureOf(
  fault: ProjectionStopReason | null,
  incarnation: string,
): ProjectionFailure | null {
  if (!fault?.failure) return null;
  const { sqlState, record } = fault.failure;
  const message = fault.reason;
  if (!record) return { message, sqlState, record: null, position: null };
  const { kind, namespace, key, partition, index } = record;
  const position = index === null ? null : formatLogPosition(incarnation, partition, index);
  return { message, sqlState, record: { kind, namespace, id: key }, position };
}

/**
 * Returns a projection's status. `waiting` explains why its tables are not available, if known.
 * `buildError` is the error of the last automatic build of its tables.
 */
export function getProjectionStatus(
  name: string,
  running: Pick<ProjectionRuntime, 'processor' | 'remoteLag' | 'membership'> | null,
  ports: Pick<ProjectionEngineDependencies, 'partitions' | 'clock' | 'source' | 'history'>,
  waiting: string | null,
  buildError: string | null,
): ProjectionStatus {
  const buildFailure =
    buildError === null
      ? null
      : { message: buildError, sqlState: null, record: null, position: null };
  const version = running?.processor.versions.find((found) => found.name === name);
  const partitions = ports.partitions();
  if (!running || !version) {
    const lagEntries = partitions.reduce((sum, p) => sum + ports.source.head(p), 0);
    const nothing = { version: 0, checkpoints: [], lagEntries, lagMs: 0, heartbeatAgeMs: 0 };
    const state = running ? 'detached' : 'connecting';
    const reason = waiting ?? running?.processor.reason ?? INITIAL_BUILD_STATUS_MESSAGE;
    return { name, state, ...nothing, isWhole: false, reason, failure: buildFailure };
  }
  const { processor, remoteLag, membership } = running;
  const { fault } = version;
  const lag = processor.lag(name);
  const lagEntriesOf = (partition: PartitionId): number =>
    Math.max(lag?.lagEntries([partition]) ?? 0, remoteLag.lagEntries(name, partition));
  const unwritten = partitions.map((one) => membership.whyUnwritten(one)).find(Boolean) ?? null;
  const ownState = fault ? FAULT_STATES[fault.kind] : PROCESSOR_STATES[processor.state];
  const state = ownState === 'live' && unwritten !== null ? 'waiting' : ownState;
  const unmeasured =
    remoteLag.unanswered.length === 0
      ? null
      : `the lag may be higher, because no leader answered for partition ${remoteLag.unanswered.join(', ')}`;
  const why =
    state === 'detached' && fault && waiting !== null
      ? `${fault.reason}; ${waiting}`
      : (fault?.reason ?? processor.reason ?? unwritten ?? unmeasured);
  const incarnation = ports.history()?.incarnation ?? '';
  return {
    name,
    version: version.version,
    state,
    checkpoints: processor.durable(name).map(({ partition, checkpoint }) => ({
      partition,
      index: checkpoint.index,
      term: checkpoint.term,
      digest: checkpoint.digest.toString(),
      rows: checkpoint.digest.rows,
      position: formatLogPosition(incarnation, partition, checkpoint.index),
    })),
    isWhole: version.isWhole,
    lagEntries: partitions.reduce((sum, partition) => sum + lagEntriesOf(partition), 0),
    lagMs: Math.round(Math.max(lag?.lagMs() ?? 0, remoteLag.lagMs(name))),
    heartbeatAgeMs: Math.round(ports.clock.monotonic() - processor.heartbeat),
    ...(why === null ? {} : { reason: why }),
    failure: failureOf(fault, incarnation) ?? buildFailure,
  };
}
