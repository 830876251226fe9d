/**
 * Keeps the instances of two clusters from sharing a schema, where each would take the other's position for
 * a restore and rebuild the tables.
 *
 * Every running instance renews a row of `metad_state` that names the incarnation of its cluster. An instance
 * gets its row only if all unexpired rows name its own incarnation, or one that a restore of its cluster has
 * ended. An instance that has its row never gives way. A session's advisory lock would need no renewal, but
 * neither a pooler nor PGlite keeps sessions apart.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as after } from 'node:timers/promises';
import type { EntityManager } from 'typeorm';
import type { LineageReply } from '@metad/contract';
import { parseJson } from '@metad/foundation';
import { MEMORY_INCARNATION_LENGTH } from '../test-marks.js';
import { WATCH_REQUEST } from '../watch/watch-wire.js';
import type { RunnerDependencies } from './model-dependencies.js';
import { ModelLog } from './model-log.js';
import { positionOf, type ModelState } from './model-state.js';
import { lockSchema, stateTableIn, type ModelStore } from './model-store.js';
import { incarnationOf } from './positions.js';
import { describeReplacement } from './recreate-tables.js';

type Dependencies = Pick<
  RunnerDependencies,
  'model' | 'client' | 'store' | 'partitions' | 'logger' | 'signal'
>;

interface Lease {
  readonly incarnation: string;
  /** Milliseconds since the epoch, by the database's clock. */
  readonly expiresAt: number;
  /** True if the instance's model has the option `isolate`. */
  readonly isolates?: boolean;
}

interface StoredLease extends Lease {
  readonly name: string;
  readonly isExpired: boolean;
}

/** An instance deletes its lease at its shutdown. That of a killed instance expires after `leaseMs`. */
const renewMs = 3_000;
const leaseMs = 9_000;
const retryMs = 1_000;
/** An outage of the database lets all leases expire, so a waiting instance leaves this time for their renewal. */
const graceMs = renewMs + retryMs;

const ROW_PREFIX = 'lease-';
const NOW_MS = '(extract(epoch FROM clock_timestamp()) * 1000)::float8';
const NEW_LEASE = `json_build_object('incarnation', $2::text, 'isolates', $3::boolean, 'expiresAt', ${NOW_MS} + ${leaseMs})::text`;

const isReal = (incarnation: string): boolean => incarnation.length !== MEMORY_INCARNATION_LENGTH;

/** Returns the incarnations from which the live and the scratch tables were filled. */
const incarnationsOf = ({ live, build }: ModelState): string[] =>
  [live, build].flatMap((row) => positionOf(row) ?? []).map(incarnationOf);

/** Returns true if a real cluster has filled the schema, or an instance of one has a lease on it. */
export function isOfRealCluster(state: ModelState): boolean {
  const leased = Object.entries(state).flatMap(([name, row]) =>
    name.startsWith(ROW_PREFIX) ? (row as Lease).incarnation : [],
  );
  return [...incarnationsOf(state), ...leased].some(isReal);
}

/** Returns true if a running instance would stand still beside parked events. */
export async function hasInstanceWithoutIsolate(
  manager: EntityManager,
  { live }: ModelStore,
): Promise<boolean> {
  const leases = await readLeases(manager, stateTableIn(live.schema));
  return leases.some(({ isolates, isExpired }) => isolates !== true && !isExpired);
}

async function readLeases(manager: EntityManager, table: string): Promise<StoredLease[]> {
  const rows = await manager.query<{ name: string; state: string; now: number }[]>(
    `SELECT name, state, ${NOW_MS} AS now FROM ${table} WHERE name LIKE '${ROW_PREFIX}%'`,
  );
  return rows.map(({ name, state, now }) => {
    const lease = parseJson(state) as Lease;
    return { ...lease, name, isExpired: lease.expiresAt <= now };
  });
}

export const describeRealSchema = (schema: string): string =>
  `the schema ${schema} belongs to a real cluster, so a read model on MemoryMetad does not take it over. ` +
  'Connect the test with connectTestingModule of @metad/client/testing, or set schemaPrefix';

/** The right of one instance to change its schema. */
export class SchemaLease {
  /** The incarnation of this instance's cluster. Null until the cluster has answered. */
  incarnation: string | null = null;
  /** The reason why this instance must leave the schema to another cluster, or null. */
  private waitingReason: string | null = null;
  private readonly name = `${ROW_PREFIX}${randomUUID()}`;
  private readonly table: string;
  private readonly isolates: boolean;
  private isHeld = false;
  /** Also true without a lease, if the cluster does not answer and no other instance runs. */
  private isPermitted = false;
  /** True if the cluster is a `MemoryMetad`, and the schema has become a real cluster's. */
  private isBarred = false;
  /** True if the state suggests that the cluster has a new incarnation. */
  private mayBeOutdated = false;
  /** The time at which this waiting instance first found the other leases expired. */
  private expiredAt: number | null = null;
  private attempt: Promise<void> | null = null;
  private nextAttemptAt = 0;
  private renewing: Promise<void> | null = null;
  private warnedCause: string | null = null;

  constructor(private readonly dependencies: Dependencies) {
    this.table = stateTableIn(dependencies.store.live.schema);
    this.isolates = dependencies.model.isolate === true;
  }

  /** True while this instance must leave the schema to another cluster. */
  get isOfOtherCluster(): boolean {
    return this.waitingReason !== null;
  }

  /** Returns true if this instance may change the schema whose present state is `state`. */
  async permits(state: ModelState): Promise<boolean> {
    const replacement = describeReplacement(this.dependencies.store, state.model);
    if (replacement !== null) {
      this.warnOnce(replacement);
      return false;
    }
    this.renewing ??= this.keepRenewing();
    this.mayBeOutdated =
      state.live.lost !== null || incarnationsOf(state).some((one) => one !== this.incarnation);
    const isDue = this.isHeld ? !(this.name in state) : performance.now() >= this.nextAttemptAt;
    if (isDue) await this.refresh();
    return this.isPermitted;
  }

  /** Returns true if the schema is known to belong to others. A cluster that does not answer proves nothing. */
  async isExcluded(state: ModelState): Promise<boolean> {
    return !(await this.permits(state)) && this.describeWaiting(state) !== null;
  }

  /** Returns why this instance must leave the schema to others, or null. */
  describeWaiting({ model }: ModelState): string | null {
    return describeReplacement(this.dependencies.store, model) ?? this.waitingReason;
  }

  /** Resolves when no instance of another cluster uses the schema, which need not exist. */
  async waitUntilPermitted(): Promise<void> {
    const { store, signal } = this.dependencies;
    const hasLeases = async (manager: EntityManager): Promise<boolean> =>
      (await store.findState(manager)) !== null && (await this.readOthers(manager)).length > 0;
    while (await this.quietly(hasLeases)) {
      await this.refresh();
      if (this.isPermitted) break;
      await after(retryMs, undefined, { signal });
    }
    this.waitingReason = null;
  }

  /** Call this after the signal has aborted. A lease that cannot be deleted expires. */
  async release(): Promise<void> {
    await Promise.allSettled([this.renewing, this.attempt]);
    if (!this.isHeld) return;
    this.isHeld = false;
    await this.dependencies.store
      .transaction((manager) =>
        manager.query(`DELETE FROM ${this.table} WHERE name = $1`, [this.name]),
      )
      .catch(() => undefined);
  }

  /** This loop is separate from the runner's, because one step of a job can take minutes. */
  private async keepRenewing(): Promise<void> {
    const { signal } = this.dependencies;
    while (await after(renewMs, true, { signal }).catch(() => false)) {
      // The runner reports a database that fails.
      if (this.isHeld) await this.refresh().catch(() => undefined);
    }
  }

  private refresh(): Promise<void> {
    return (this.attempt ??= this.renewOrAcquire().finally(() => (this.attempt = null)));
  }

  private async renewOrAcquire(): Promise<void> {
    if (this.isHeld && (await this.renew())) return;
    this.isHeld = false;
    const failure = await this.readIncarnation();
    const ended = new Set<string>();
    let rivals = await this.acquire(ended);
    if (this.incarnation !== null) {
      for (const rival of rivals) if (await this.wasRestoredFrom(rival)) ended.add(rival);
      if (ended.size > 0) rivals = await this.acquire(ended);
    }
    this.nextAttemptAt = performance.now() + retryMs;
    this.conclude(rivals.length > 0, failure);
  }

  private async renew(): Promise<boolean> {
    if (this.mayBeOutdated) await this.readIncarnation();
    const sql = `WITH renewed AS (UPDATE ${this.table} SET state = ${NEW_LEASE} WHERE name = $1 RETURNING 1)
      SELECT 1 FROM renewed`;
    const rows = await this.quietly((manager) =>
      manager.query<unknown[]>(sql, [this.name, this.incarnation, this.isolates]),
    );
    return rows.length > 0;
  }

  /** Writes the lease if it can. Returns the incarnations that are in the way, apart from `ended`. */
  private async acquire(ended: ReadonlySet<string>): Promise<string[]> {
    const { store } = this.dependencies;
    const { incarnation, table } = this;
    const rivals = await this.quietly(async (manager) => {
      await lockSchema(manager, store.live.schema);
      const state = await store.readIn(manager);
      this.isBarred = incarnation !== null && !isReal(incarnation) && isOfRealCluster(state);
      const others = await this.readOthers(manager);
      const foreign = others.filter(
        (other) => other.incarnation !== incarnation && !ended.has(other.incarnation),
      );
      const found = this.isInUse(foreign) ? foreign.map((other) => other.incarnation) : [];
      if (found.length > 0 || incarnation === null || this.isBarred) return found;
      const expired = others.filter(({ isExpired }) => isExpired).map(({ name }) => name);
      await manager.query(`DELETE FROM ${table} WHERE name = ANY ($1)`, [[...expired, this.name]]);
      await manager.query(`INSERT INTO ${table} VALUES ($1, ${NEW_LEASE})`, [
        this.name,
        incarnation,
        this.isolates,
      ]);
      return found;
    });
    this.isHeld = rivals.length === 0 && incarnation !== null && !this.isBarred;
    return [...new Set(rivals)];
  }

  private isInUse(foreign: readonly { readonly isExpired: boolean }[]): boolean {
    const isRenewed = foreign.some(({ isExpired }) => !isExpired);
    const mayBeRenewed = !isRenewed && foreign.length > 0 && this.waitingReason !== null;
    this.expiredAt = mayBeRenewed ? (this.expiredAt ?? performance.now()) : null;
    return isRenewed || (this.expiredAt !== null && performance.now() - this.expiredAt < graceMs);
  }

  private conclude(hasRivals: boolean, failure: string | null): void {
    const { schema } = this.dependencies.store.live;
    this.isPermitted = !hasRivals && !this.isBarred;
    if (this.isPermitted) this.waitingReason = null;
    else if (this.isBarred) this.waitingReason = describeRealSchema(schema);
    else if (failure === null) {
      this.waitingReason =
        `a running instance of another cluster uses the schema ${schema}. ` +
        'Set schemaPrefix to give each cluster its own schemas, or stop that instance';
    }
    const cause = this.waitingReason ?? `its cluster does not answer: ${failure}`;
    if (this.isPermitted) this.warnedCause = null;
    else this.warnOnce(cause);
  }

  private warnOnce(cause: string): void {
    const { model, logger, signal } = this.dependencies;
    if (cause !== this.warnedCause && !signal.aborted)
      logger.warn(`${model.title} is waiting: ${cause}`);
    this.warnedCause = cause;
  }

  /** Runs a transaction that TypeORM does not log, because an idle or waiting model repeats it. */
  private quietly<Result>(work: (manager: EntityManager) => Promise<Result>): Promise<Result> {
    const { store } = this.dependencies;
    return store.transaction(work, store.live, true);
  }

  private async readOthers(manager: EntityManager): Promise<StoredLease[]> {
    return (await readLeases(manager, this.table)).filter(({ name }) => name !== this.name);
  }

  /** Returns the failure if the cluster does not answer. The last known incarnation then stays. */
  private async readIncarnation(): Promise<string | null> {
    const { client, model, partitions, signal } = this.dependencies;
    const log = new ModelLog(client, model, () => partitions.unavailable);
    try {
      this.incarnation = incarnationOf(await log.readEnd(false, signal));
      return null;
    } catch (error) {
      return String(error);
    }
  }

  /** Also returns false if no node answers. */
  private wasRestoredFrom(incarnation: string): Promise<boolean> {
    return this.dependencies.client[WATCH_REQUEST]({ lineage: incarnation }).then(
      (reply) => (reply as LineageReply).restores !== null,
      () => false,
    );
  }
}
