import { isDeepStrictEqual } from 'node:util';
import { SerialQueue } from '@metad/foundation';
import { classifySqlError, typeOrmRepositoryForSession, sqlStateOf } from '@metad/projection';
import type { SqlDatabase, SqlSession } from '@metad/projection';
import { IsNull, LessThan, LessThanOrEqual, Not } from '@metad/projection/typeorm';
import {
  AuditChain,
  createAuditGapEvent,
  createAuditLogTruncationEvent,
  type AuditChainLink,
} from '@metad/diagnosis/audit/audit-chain.js';
import { AUDIT_EVENT_KINDS } from '@metad/diagnosis/audit/audit-event.js';
import type {
  AuditEvent,
  AuditEventKind,
  StoredAuditEvent,
} from '@metad/diagnosis/audit/audit-event.js';
import type { AuditHeadFile, AuditHeads } from './audit-head-file.js';
import { Unstorable, type AuditQuery, type AuditStore } from './audit-store.js';
import { AuditEntity } from './audit.entity.js';

/**
 * The statement that inserts a batch of audit events, provided that this cluster owns the schema.
 * It is raw SQL, because building a large INSERT with TypeORM would block the event loop when many
 * commands are rejected.
 */
const INSERT = `
INSERT INTO audit (node, at, kind, via, actor, proved_by, action, namespace, command_id, outcome,
  details, place, hash)
SELECT $2, to_timestamp(e.at / 1000.0), e.kind, e.via, e.actor, e."provedBy", e.action,
  e.namespace, e."commandId", e.outcome, e.details, e.place, e.hash
FROM jsonb_to_recordset($1::jsonb) AS e(at double precision, kind text, via text, actor text,
  "provedBy" text, action text, namespace text, "commandId" text, outcome text, details jsonb,
  place bigint, hash text)
WHERE EXISTS (SELECT FROM schema_owner WHERE incarnation = $3)
RETURNING id::float8 AS id`;

/**
 * Identifies the run of the server and the table. A failover or a restore changes the result. Rows
 * that vanish while the result stays the same were deleted, because their commits were durable.
 */
const ORIGIN = `
SELECT concat_ws(' ', extract(epoch FROM pg_postmaster_start_time()), oid, 'audit'::regclass::oid)
    AS origin, floor(extract(epoch FROM now()) * 1000)::float8 AS now
FROM pg_database WHERE datname = current_database()`;

const NOT_OWNED = 'cannot store audit events: the schema is not known to belong to this cluster';
const CHAIN_START: AuditChainLink = { place: 0, hash: '' };

type EventSource = (session: SqlSession) => Promise<readonly AuditEvent[]>;

/**
 * The SQLSTATE that PostgreSQL raises when two processes with the same node name insert the same
 * audit sequence number. A retry succeeds, because it reloads the newest number first.
 */
const UNIQUE_VIOLATION = '23505';

/**
 * Stores the audit events of one node in the table `audit`. Keeps the newest `rowsMax` rows of each
 * kind of event. Older rows are deleted periodically, so the table can exceed that limit by 10%.
 */
export class SqlAuditStore implements AuditStore {
  /**
   * Number of audit rows appended since old rows were last deleted. It starts at infinity, so that
   * the first append triggers a deletion.
   */
  private untrimmed = Number.POSITIVE_INFINITY;
  /** The newest rows that are known to have been committed. */
  private heads: AuditHeads | null = null;
  /** Writes run one at a time, because each depends on `heads`. */
  private readonly writes = new SerialQueue();

  constructor(
    private readonly database: SqlDatabase,
    private readonly node: string,
    /**
     * Returns the cluster's incarnation ID, or null while it is unknown. No audit events are stored
     * until it is known.
     */
    private readonly incarnation: () => string | null,
    private readonly rowsMax: number,
    private readonly auditHeadFile: AuditHeadFile,
  ) {}

  async append(events: readonly AuditEvent[]): Promise<readonly StoredAuditEvent[]> {
    const stored = await this.write(async () => events);
    this.untrimmed += events.length;
    if (this.untrimmed < this.rowsMax / 10) return stored;
    try {
      const markers = await this.write((session) => this.trim(session, events[0]?.at ?? 0));
      this.untrimmed = 0;
      return [...stored, ...markers];
    } catch {
      // Only the deletion of old rows failed, so the append still succeeds. The next append retries
      // the deletion.
      return stored;
    }
  }

  async list({ before, limit, kind, actor }: AuditQuery): Promise<readonly StoredAuditEvent[]> {
    // Record lost rows first, so that a verification sees them. A table that cannot be written
    // must still be readable.
    if (before === null) await this.write(async () => []).catch(() => undefined);
    const audit = await typeOrmRepositoryForSession(this.database, AuditEntity);
    const filter = {
      node: this.node,
      ...(before !== null && { id: LessThan(before) }),
      ...(kind !== null && { kind }),
    };
    const where =
      actor === null
        ? filter
        : [
            { ...filter, actor },
            { ...filter, provedBy: actor },
          ];
    return audit.find({ where, order: { id: 'DESC' }, take: limit });
  }

  close(): Promise<void> {
    return this.database.close();
  }

  private write(source: EventSource): Promise<StoredAuditEvent[]> {
    return this.writes.run(() => this.commit(source));
  }

  /**
   * Stores events in a transaction whose commit is flushed to disk, because lost audit events cannot
   * be recomputed from the Raft log.
   */
  private async commit(source: EventSource): Promise<StoredAuditEvent[]> {
    const incarnation = this.incarnation();
    if (incarnation === null) throw new Error(NOT_OWNED);
    this.heads ??= await this.auditHeadFile.read();
    const work = async (session: SqlSession) => {
      const { heads, gaps } = await this.compareHeads(session, incarnation);
      const rows = await this.insert(session, heads, [...gaps, ...(await source(session))]);
      return { heads, rows };
    };
    try {
      const { heads, rows } = await this.database.transaction(work, { durable: true });
      if (!isDeepStrictEqual(heads, this.heads)) await this.auditHeadFile.write(heads);
      this.heads = heads;
      return rows;
    } catch (error) {
      if (classifySqlError(error) !== 'badData' || sqlStateOf(error) === UNIQUE_VIOLATION)
        throw error;
      throw new Unstorable((error as Error).message);
    }
  }

  /** Inserts events after `heads`, and advances `heads` to the new rows. */
  private async insert(
    session: SqlSession,
    { links, incarnation }: AuditHeads,
    events: readonly AuditEvent[],
  ): Promise<StoredAuditEvent[]> {
    if (events.length === 0) return [];
    const ends = AUDIT_EVENT_KINDS.map((kind) => [kind, links[kind] ?? CHAIN_START] as const);
    const chain = new AuditChain(this.node, ends);
    const chained = events.map((event) => chain.add(event));
    const values = [JSON.stringify(chained), this.node, incarnation];
    const { rows } = await session.run<{ id: number }>({ text: INSERT, values });
    if (rows.length < events.length) throw new Error(NOT_OWNED);
    for (const { kind, place, hash } of chained) links[kind] = { place, hash };
    return chained.map((event, at) => ({ id: rows[at]?.id ?? 0, ...event }));
  }

  /** Returns where each chain continues, and an event for each chain that has lost its newest rows. */
  private async compareHeads(
    session: SqlSession,
    incarnation: string,
  ): Promise<{ heads: AuditHeads; gaps: AuditEvent[] }> {
    const { rows } = await session.run<{ origin: string; now: number }>({ text: ORIGIN });
    const { origin = '', now = 0 } = rows[0] ?? {};
    const known = this.heads?.incarnation === incarnation ? this.heads : null;
    const cause = known?.origin === origin ? 'deleted' : 'database-changed';
    const heads: AuditHeads = { version: 1, incarnation, origin, links: {} };
    const gaps: AuditEvent[] = [];
    for (const kind of AUDIT_EVENT_KINDS) {
      const kept = (await this.lastLink(session, kind)) ?? CHAIN_START;
      const head = known?.links[kind] ?? CHAIN_START;
      // The table is ahead after a commit whose reply was lost.
      heads.links[kind] = kept.place > head.place ? kept : head;
      if (kept.place < head.place)
        gaps.push(createAuditGapEvent(kind, { kept, lost: head }, cause, now));
    }
    return { heads, gaps };
  }

  /**
   * Returns the sequence number and hash of the newest audit row of a kind, among the rows with IDs
   * up to `maxId`.
   */
  private async lastLink(
    session: SqlSession,
    kind: AuditEventKind,
    maxId = Number.MAX_SAFE_INTEGER,
  ): Promise<AuditChainLink | null> {
    const audit = await typeOrmRepositoryForSession(session, AuditEntity);
    const row = await audit.findOne({
      where: { node: this.node, kind, id: LessThanOrEqual(maxId), place: Not(IsNull()) },
      order: { place: 'DESC' },
    });
    return row && { place: row.place ?? 0, hash: row.hash ?? '' };
  }

  /**
   * Deletes all but the newest `rowsMax` audit rows of each kind. For each kind with deletions,
   * returns a marker event with the hash of the newest deleted row, so that the remaining hash chain
   * can still be verified.
   */
  private async trim(session: SqlSession, at: number): Promise<AuditEvent[]> {
    const { node, rowsMax } = this;
    const audit = await typeOrmRepositoryForSession(session, AuditEntity);
    const markers: AuditEvent[] = [];
    for (const kind of AUDIT_EVENT_KINDS) {
      const where = { node, kind };
      const [cut] = await audit.find({ where, order: { id: 'DESC' }, skip: rowsMax, take: 1 });
      if (!cut) continue;
      const last = await this.lastLink(session, kind, cut.id);
      const { affected } = await audit.delete({ ...where, id: LessThanOrEqual(cut.id) });
      if (last && affected) markers.push(createAuditLogTruncationEvent(kind, last, at));
    }
    return markers;
  }
}
