import { classifySqlError, typeOrmRepositoryForSession, sqlStateOf } from '@metad/projection';
import type { SqlDatabase, SqlSession } from '@metad/projection';
import { IsNull } from 'typeorm/find-options/operator/IsNull.js';
import { LessThan } from 'typeorm/find-options/operator/LessThan.js';
import { LessThanOrEqual } from 'typeorm/find-options/operator/LessThanOrEqual.js';
import { Not } from 'typeorm/find-options/operator/Not.js';
import { AuditChain, createAuditLogTruncationEvent, type AuditChainLink } from './audit-chain.js';
import { AUDIT_EVENT_KINDS } from './audit-event.js';
import type { AuditEvent, AuditEventKind, StoredAuditEvent } from './audit-event.js';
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
  /**
   * The cached newest hashes of the audit log. Null until they are loaded, and again after a failed
   * write, which may or may not have committed.
   */
  private chain: AuditChain | null = null;

  constructor(
    private readonly database: SqlDatabase,
    private readonly node: string,
    /**
     * Returns the cluster's incarnation ID, or null while it is unknown. No audit events are stored
     * until it is known.
     */
    private readonly incarnation: () => string | null,
    private readonly rowsMax: number,
  ) {}

  async append(events: readonly AuditEvent[]): Promise<readonly StoredAuditEvent[]> {
    const stored = await this.write((session) => this.insert(session, events));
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

  /**
   * Runs `work` in a transaction whose commit is flushed to disk, because lost audit events cannot
   * be recomputed from the Raft log.
   */
  private async write<T>(work: (session: SqlSession) => Promise<T>): Promise<T> {
    try {
      return await this.database.transaction(work, { durable: true });
    } catch (error) {
      this.chain = null;
      if (classifySqlError(error) !== 'badData' || sqlStateOf(error) === UNIQUE_VIOLATION)
        throw error;
      throw new Unstorable((error as Error).message);
    }
  }

  private async insert(
    session: SqlSession,
    events: readonly AuditEvent[],
  ): Promise<StoredAuditEvent[]> {
    const chain = (this.chain ??= await this.loadChain(session));
    const chained = events.map((event) => chain.add(event));
    const values = [JSON.stringify(chained), this.node, this.incarnation()];
    const { rows } = await session.run<{ id: number }>({ text: INSERT, values });
    if (rows.length < events.length) {
      throw new Error(
        'cannot store audit events: the schema is not known to belong to this cluster',
      );
    }
    return chained.map((event, at) => ({ id: rows[at]?.id ?? 0, ...event }));
  }

  private async loadChain(session: SqlSession): Promise<AuditChain> {
    const ends = new Map<AuditEventKind, AuditChainLink>();
    for (const kind of AUDIT_EVENT_KINDS) {
      const link = await this.lastLink(session, kind);
      if (link) ends.set(kind, link);
    }
    return new AuditChain(this.node, ends);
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
    return row as AuditChainLink | null;
  }

  /**
   * Deletes all but the newest `rowsMax` audit rows of each kind. For each kind with deletions,
   * appends a marker row with the hash of the newest deleted row, so that the remaining hash chain
   * can still be verified. Returns the marker rows.
   */
  private async trim(session: SqlSession, at: number): Promise<StoredAuditEvent[]> {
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
    return markers.length === 0 ? [] : this.insert(session, markers);
  }
}
