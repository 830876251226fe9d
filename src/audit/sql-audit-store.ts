import {
  AUDIT_KINDS,
  type AuditEvent,
  type AuditKind,
  type StoredAuditEvent,
} from './audit-event.js';
import { AuditChain, trimmed, type Link } from './audit-chain.js';
import { Unstorable, type AuditQuery, type AuditStore } from './audit-store.js';
import { failureOf, sqlStateOf, type SqlDatabase, type SqlSession } from '@metad/projection';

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

const LIST = `
SELECT id::float8 AS id, extract(epoch FROM at)::float8 * 1000 AS at, kind, via, actor,
  proved_by AS "provedBy", action, namespace, command_id AS "commandId", outcome, details,
  place::float8 AS place, hash
FROM audit
WHERE node = $5 AND ($1::bigint IS NULL OR id < $1) AND ($2::text IS NULL OR kind = $2)
  AND ($3::text IS NULL OR actor = $3 OR proved_by = $3)
ORDER BY audit.id DESC LIMIT $4`;

/** The newest row of each kind. */
const ENDS = `
SELECT kinds.kind, newest.place::float8 AS place, newest.hash
FROM unnest($1::text[]) AS kinds(kind), LATERAL (
  SELECT place, hash FROM audit WHERE node = $2 AND kind = kinds.kind AND place IS NOT NULL
  ORDER BY place DESC LIMIT 1
) AS newest`;

/** Everything of one kind and node below the newest `$1` rows of it. Returns the last that went. */
const TRIM = `
WITH gone AS (
  DELETE FROM audit USING (
    SELECT kind, (SELECT id FROM audit a WHERE a.node = $2 AND a.kind = k.kind
        ORDER BY id DESC OFFSET $1 LIMIT 1) AS last
    FROM unnest($3::text[]) AS k(kind)
  ) old
  WHERE audit.node = $2 AND audit.kind = old.kind AND audit.id <= old.last
  RETURNING audit.kind, place, hash
)
SELECT DISTINCT ON (kind) kind, place::float8 AS place, hash
FROM gone WHERE place IS NOT NULL ORDER BY kind, gone.place DESC`;

interface LinkOfKind extends Link {
  readonly kind: AuditKind;
}

/** Two processes of one node wrote behind the same row. */
const UNIQUE_VIOLATION = '23505';

/**
 * The rows of one node in the table `audit` of its schema: at most `rowsMax` of each kind, and a
 * tenth.
 */
export class SqlAuditStore implements AuditStore {
  /** Rows that came since the table was last trimmed; trimmed at the first append. */
  private untrimmed = Number.POSITIVE_INFINITY;
  /** Null until it is read, and after a failure: nobody knows what was written. */
  private chain: AuditChain | null = null;

  constructor(
    private readonly database: SqlDatabase,
    private readonly node: string,
    /** Null until it is known: nothing is stored before. */
    private readonly incarnation: () => string | null,
    private readonly rowsMax: number,
  ) {}

  async append(events: readonly AuditEvent[]): Promise<readonly StoredAuditEvent[]> {
    const stored = await this.write((session) => this.insert(session, events));
    this.untrimmed += events.length;
    if (this.untrimmed < this.rowsMax / 10) return stored;
    // These rows are stored already: a failure here waits for the next append, and is no failure.
    const notes = await this.write((session) => this.trim(session, events[0]?.at ?? 0)).then(
      (written) => {
        this.untrimmed = 0;
        return written;
      },
      () => [],
    );
    return [...stored, ...notes];
  }

  /** Durably: unlike the rows of projections, the log does not bring these again. */
  private async write(
    work: (session: SqlSession) => Promise<StoredAuditEvent[]>,
  ): Promise<StoredAuditEvent[]> {
    try {
      return await this.database.transaction(work, { durable: true });
    } catch (error) {
      this.chain = null;
      if (failureOf(error) !== 'badData' || sqlStateOf(error) === UNIQUE_VIOLATION) throw error;
      throw new Unstorable((error as Error).message);
    }
  }

  private async insert(
    session: SqlSession,
    events: readonly AuditEvent[],
  ): Promise<StoredAuditEvent[]> {
    const chain = (this.chain ??= new AuditChain(this.node, await this.ends(session)));
    const chained = events.map((event) => chain.add(event));
    const values = [JSON.stringify(chained), this.node, this.incarnation()];
    const { rows } = await session.run<{ id: number }>({ text: INSERT, values });
    if (rows.length < events.length)
      throw new Error('the schema is not known to be of this cluster');
    return chained.map((event, at) => ({ id: rows[at]?.id ?? 0, ...event }));
  }

  private async ends(session: SqlSession): Promise<[AuditKind, Link][]> {
    const { rows } = await session.run<LinkOfKind>({
      text: ENDS,
      values: [AUDIT_KINDS, this.node],
    });
    return rows.map((link) => [link.kind, link]);
  }

  /** The last row of each kind that goes is written down with that. */
  private async trim(session: SqlSession, at: number): Promise<StoredAuditEvent[]> {
    const values = [this.rowsMax, this.node, AUDIT_KINDS];
    const { rows } = await session.run<LinkOfKind>({ text: TRIM, values });
    const notes = rows.map((last) => trimmed(last.kind, last, at));
    return notes.length === 0 ? [] : this.insert(session, notes);
  }

  async list({ before, limit, kind, actor }: AuditQuery): Promise<readonly StoredAuditEvent[]> {
    const values = [before, kind, actor, limit, this.node];
    const { rows } = await this.database.run<StoredAuditEvent>({ text: LIST, values });
    return rows.map((row) => ({ ...row, at: Math.round(row.at) }));
  }

  close(): Promise<void> {
    return this.database.close();
  }
}
