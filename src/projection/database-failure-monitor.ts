import { PeriodicTask, type Clock, type PartitionId } from '@metad/foundation';
import { describeFailure, type PgDatabase } from '@metad/projection';

const intervalMs = 1_000;
/** How long a peer's notice is valid. The peer repeats it in every interval, and one may be late. */
const noticeMs = 2_500;

/** What PostgreSQL does not let a node write. */
export interface WriteFailure {
  /** Null if the node can write no projection. */
  readonly projection: string | null;
  readonly reason: string;
}

/** What a node tells its peers while it cannot write the rows of `partitions`. */
export interface WriteFailureNotice {
  readonly partitions: readonly number[];
  readonly failures: readonly WriteFailure[];
}

export interface DatabaseFailureMonitorDependencies {
  readonly clock: Clock;
  /** Returns why PostgreSQL refuses or does not answer the link's probe, or null. */
  linkOutage(): string | null;
  /** Returns why the latest attempt to open the tables has failed, or null while they are open. */
  openFailure(): string | null;
  pools(): readonly Pick<PgDatabase, 'recheckConnecting'>[];
  writeFailures(): readonly WriteFailure[];
  writtenPartitions(): readonly PartitionId[];
  notifyPeers(notice: WriteFailureNotice): void;
  /** Returns true if a peer writes to this node's schema, and has a current view of who writes what. */
  isWriter(peer: string): boolean;
}

/**
 * Knows why this node cannot use its database, for the health check and for the errors of lists.
 *
 * A failure counts only if it lasts from one interval to the next, because a single retry often
 * succeeds. It stops counting with the first attempt that succeeds. With shared tables, only the writer
 * of a partition sees that a write fails, so it notifies the nodes whose lists wait for those rows.
 */
export class DatabaseFailureMonitor {
  private readonly tasks: readonly PeriodicTask[];
  /** The projections whose writes failed in the last two samples, the latest last. */
  private samples: readonly (readonly (string | null)[])[] = [[], []];
  private openFailures = 0;
  private connectFailure: string | null = null;
  private readonly notices = new Map<string, WriteFailureNotice & { readonly until: number }>();

  constructor(private readonly ports: DatabaseFailureMonitorDependencies) {
    // A connection can take seconds to fail, which must not delay the notices.
    this.tasks = [() => this.sample(), () => this.recheckConnecting()].map(
      (round) => new PeriodicTask(ports.clock, intervalMs, round),
    );
  }

  start(): void {
    for (const task of this.tasks) task.start();
  }

  /** Does not wait for a connection, which may hang. */
  stop(): void {
    for (const task of this.tasks) void task.stop();
  }

  /** Why this node cannot use its database, or null. The failure of one projection is in its status. */
  get reason(): string | null {
    const { ports } = this;
    return (
      ports.linkOutage() ??
      (this.openFailures > 1 ? ports.openFailure() : null) ??
      this.connectFailure ??
      this.lastingFailures().find(({ projection }) => projection === null)?.reason ??
      null
    );
  }

  /** Returns the failure that keeps this node from writing a projection's rows, or null. */
  findOwnFailure(projection: string): WriteFailure | null {
    return findFailureOf(projection, this.lastingFailures());
  }

  /** Returns why the peer that writes a partition cannot write a projection's rows, or null. */
  findPeerFailure(projection: string, partition: PartitionId): string | null {
    const { clock } = this.ports;
    for (const [peer, { partitions, failures, until }] of this.notices) {
      if (clock.monotonic() >= until) this.notices.delete(peer);
      else if (partitions.includes(partition) && this.ports.isWriter(peer)) {
        const failure = findFailureOf(projection, failures);
        if (failure !== null) return `node ${peer} cannot write the rows: ${failure.reason}`;
      }
    }
    return null;
  }

  noteFailuresOf(peer: string, notice: WriteFailureNotice): void {
    this.notices.set(peer, { ...notice, until: this.ports.clock.monotonic() + noticeMs });
  }

  private lastingFailures(): WriteFailure[] {
    if (this.samples.some((sample) => sample.length === 0)) return [];
    return this.ports
      .writeFailures()
      .filter(({ projection }) => this.samples.every((sample) => sample.includes(projection)));
  }

  private sample(): void {
    const { ports, samples } = this;
    this.openFailures = ports.openFailure() === null ? 0 : this.openFailures + 1;
    const hadFailures = samples.every((sample) => sample.length > 0);
    this.samples = [samples[1] ?? [], ports.writeFailures().map(({ projection }) => projection)];
    const failures = this.lastingFailures();
    // An empty notice ends the previous one early.
    if (failures.length > 0 || hadFailures)
      ports.notifyPeers({ partitions: ports.writtenPartitions(), failures });
  }

  /** Open connections, such as that of the probe, keep working while PostgreSQL refuses new ones. */
  private async recheckConnecting(): Promise<void> {
    this.connectFailure = await Promise.all(
      this.ports.pools().map((pool) => pool.recheckConnecting()),
    ).then(() => null, describeFailure);
  }
}

const findFailureOf = (name: string, failures: readonly WriteFailure[]): WriteFailure | null =>
  failures.find(({ projection }) => (projection ?? name) === name) ?? null;
