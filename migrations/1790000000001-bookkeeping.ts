import type { MigrationInterface, QueryRunner } from 'typeorm';

/**
 * What is not declared by a kind or a projection, whose tables are made when the node opens the
 * schema: which version of each projection is in use, how far each version has come, jobs, dead
 * letters, the functions that tell how fresh the tables are, and the audit.
 */
export class Bookkeeping1790000000001 implements MigrationInterface {
  readonly name = 'Bookkeeping1790000000001';

  async up(runner: QueryRunner): Promise<void> {
    const tables = [REGISTER, VERSIONS, FRESHNESS, CHECKPOINTS, JOBS, LETTERS, AUDIT];
    const functions = [
      ...[WAIT_FOR, WAIT_FOR_MILLISECONDS, WAIT_FOR_TEXT, STANDING],
      ...[SHARE_VIEWS, LET_READ],
    ];
    for (const statement of [...tables, ...COMMENTS, ...functions]) await runner.query(statement);
  }

  /** Forward only: a projection is rebuilt from the log, never migrated back. */
  async down(): Promise<void> {
    throw new Error('migrations of the read model go forward only');
  }
}

/**
 * Which programs may work with these tables, whose they are, who writes them, and what an operator
 * has paused.
 */
const REGISTER = `
CREATE TABLE schema_needs (
  migration text PRIMARY KEY,
  program text NOT NULL
);
CREATE TABLE schema_owner (
  single boolean PRIMARY KEY DEFAULT true CHECK (single),
  cluster text NOT NULL,
  incarnation text NOT NULL,
  since timestamptz NOT NULL DEFAULT clock_timestamp()
);
CREATE TABLE schema_node (
  node text PRIMARY KEY,
  fits boolean NOT NULL,
  projections text[] NOT NULL,
  seen_at timestamptz NOT NULL
) WITH (fillfactor = 50);
CREATE TABLE projection_pause (
  projection text PRIMARY KEY,
  since timestamptz NOT NULL DEFAULT clock_timestamp()
)`;

const VERSIONS = `
CREATE TABLE projection_version (
  projection text NOT NULL,
  version integer NOT NULL,
  state text NOT NULL CHECK (state IN ('building', 'live', 'previous', 'outdated')),
  source text NOT NULL,
  shape text NOT NULL,
  since bigint,
  generation bigint,
  created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
  activated_at timestamptz,
  PRIMARY KEY (projection, version)
);
CREATE UNIQUE INDEX projection_version_live ON projection_version (projection)
  WHERE state = 'live'`;

/** Apart from the checkpoints, which are many and written with the rows. */
const FRESHNESS = `
CREATE TABLE projection_freshness (
  projection text NOT NULL,
  version integer NOT NULL,
  current_at timestamptz NOT NULL,
  PRIMARY KEY (projection, version)
) WITH (fillfactor = 50)`;

const CHECKPOINTS = `
CREATE TABLE projection_checkpoint (
  projection text NOT NULL,
  version integer NOT NULL,
  partition integer NOT NULL,
  incarnation text NOT NULL,
  index bigint NOT NULL DEFAULT 0,
  term bigint NOT NULL DEFAULT 0,
  log_time bigint NOT NULL DEFAULT 0,
  digest text NOT NULL DEFAULT '0000000000000000',
  row_count bigint NOT NULL DEFAULT 0,
  updated_at timestamptz NOT NULL DEFAULT clock_timestamp(),
  PRIMARY KEY (projection, version, partition)
) WITH (fillfactor = 50);
CREATE VIEW checkpoint AS
  SELECT c.projection, c.version, c.partition, c.index, c.term, c.incarnation,
    to_timestamp(c.log_time / 1000.0) AS log_time, c.digest, c.row_count, c.updated_at,
    n.current_at, format('m1.%s.%s.%s', c.incarnation, c.partition, c.index) AS position
  FROM projection_checkpoint c JOIN projection_version v USING (projection, version)
    LEFT JOIN projection_freshness n USING (projection, version)
  WHERE v.state = 'live'`;

const JOBS = `
CREATE TABLE projection_job (
  job_id text PRIMARY KEY,
  node text NOT NULL,
  kind text NOT NULL,
  projection text NOT NULL,
  version integer,
  state text NOT NULL
    CHECK (state IN ('running', 'paused', 'ready', 'done', 'failed', 'cancelled')),
  options jsonb NOT NULL DEFAULT '{}',
  done bigint NOT NULL DEFAULT 0,
  total bigint NOT NULL DEFAULT 0,
  rate double precision NOT NULL DEFAULT 0,
  remaining_ms bigint,
  reason text,
  report jsonb,
  created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
  updated_at timestamptz NOT NULL DEFAULT clock_timestamp(),
  finished_at timestamptz
);
CREATE INDEX projection_job_by_time ON projection_job (created_at DESC)`;

const LETTERS = `
CREATE TABLE projection_dead_letter (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  projection text NOT NULL,
  version integer NOT NULL,
  partition integer NOT NULL,
  index bigint NOT NULL,
  kind text NOT NULL,
  namespace text NOT NULL,
  record_key text NOT NULL,
  entry jsonb NOT NULL,
  change jsonb NOT NULL,
  reason text NOT NULL,
  state text NOT NULL DEFAULT 'waiting' CHECK (state IN ('waiting', 'retried', 'skipped')),
  decided_by text,
  decided_at timestamptz,
  created_at timestamptz NOT NULL DEFAULT clock_timestamp()
);
CREATE INDEX projection_dead_letter_waiting ON projection_dead_letter (id) WHERE state = 'waiting';
CREATE INDEX projection_dead_letter_by_record
  ON projection_dead_letter (projection, version, kind, namespace, record_key, id)`;

/** Who did what, and what was refused. Not a projection: it is in no log. */
const AUDIT = `
CREATE TABLE audit (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  at timestamptz NOT NULL,
  node text NOT NULL,
  kind text NOT NULL CHECK (kind IN ('administration', 'command', 'access')),
  via text NOT NULL,
  actor text,
  action text NOT NULL,
  namespace text,
  command_id text,
  outcome text NOT NULL,
  details jsonb NOT NULL DEFAULT '{}'
);
CREATE INDEX audit_by_kind ON audit (node, kind, id)`;

const COMMENTS = [
  `COMMENT ON TABLE schema_needs IS
    'Migrations that did more than add: programs that do not know them leave these tables alone'`,
  `COMMENT ON COLUMN schema_needs.program IS 'The first version of metad that knows it'`,
  `COMMENT ON TABLE schema_owner IS 'The cluster whose tables these are; others leave them alone'`,
  `COMMENT ON TABLE schema_node IS 'When each node that writes these tables was seen last'`,
  `COMMENT ON COLUMN schema_node.fits IS 'Whether its program declares the tables as they are'`,
  `COMMENT ON COLUMN schema_node.projections IS
    'What its program brings: these tables are kept while the node is there'`,
  `COMMENT ON TABLE projection_pause IS 'Projections that an operator has paused, on all nodes'`,
  `COMMENT ON TABLE projection_version IS
    'Versions of each projection; the views show the one that is live'`,
  `COMMENT ON COLUMN projection_version.shape IS
    'The declaration of its tables; where it has changed, the version is outdated'`,
  `COMMENT ON COLUMN projection_version.since IS
    'Generation of all kinds at which its kind was applied; null where the program brings it'`,
  `COMMENT ON COLUMN projection_version.generation IS
    'The same at which its kind changed last; 0 of a projection that a program adds'`,
  `COMMENT ON TABLE projection_checkpoint IS
    'How far each version has absorbed each partition; moves in the transaction of its rows'`,
  `COMMENT ON COLUMN projection_checkpoint.index IS 'Log index of the last absorbed entry'`,
  `COMMENT ON COLUMN projection_checkpoint.log_time IS
    'Log time of that entry, ms since the epoch'`,
  `COMMENT ON COLUMN projection_checkpoint.digest IS
    'Order-independent digest of the partition''s rows at that index'`,
  `COMMENT ON VIEW checkpoint IS 'How far the live tables stand, per projection and partition'`,
  `COMMENT ON COLUMN checkpoint.current_at IS
    'The tables hold all that their node knew then; written every second, also while idle'`,
  `COMMENT ON TABLE projection_freshness IS 'How fresh the tables of each version are'`,
  `COMMENT ON COLUMN checkpoint.position IS 'The checkpoint as a position, as in replies'`,
  `COMMENT ON TABLE projection_job IS 'Rebuilds and verifications with their progress and reports'`,
  `COMMENT ON COLUMN projection_job.node IS 'The node that runs it'`,
  `COMMENT ON TABLE projection_dead_letter IS
    'Changes that a handler refused, in order per record; later ones of the record wait behind'`,
  `COMMENT ON TABLE audit IS
    'Administrative acts, refused commands and refused access; the oldest go first'`,
  `COMMENT ON COLUMN audit.node IS 'Which node it was asked of'`,
  `COMMENT ON COLUMN audit.actor IS
    'token: and certificate: were proved to the node; anything else is what the caller said'`,
  `COMMENT ON COLUMN audit.outcome IS 'done, or the code of the error'`,
];

const WAIT_FOR = `
CREATE FUNCTION wait_for(pos text, timeout interval DEFAULT '5 seconds', of text DEFAULT NULL)
RETURNS boolean
LANGUAGE plpgsql VOLATILE AS $$
DECLARE
  projected text := CASE of WHEN 'change' THEN 'history' ELSE of END;
  started timestamptz := clock_timestamp();
  history text := split_part(pos, '.', 2);
  parts text[] := string_to_array(substr(pos, length('m1..') + length(history) + 1), ',');
  behind integer;
  other integer;
BEGIN
  IF pos IS NULL OR pos !~
    '^m1\\.[A-Za-z0-9]{1,32}\\.[0-9]{1,10}\\.[0-9]{1,16}(,[0-9]{1,10}\\.[0-9]{1,16})*$' THEN
    RAISE EXCEPTION 'a position has the form m1.<incarnation>.<partition>.<index>,…'
      USING ERRCODE = 'invalid_parameter_value';
  END IF;
  IF timeout IS NULL THEN
    RAISE EXCEPTION 'the time-out is null' USING ERRCODE = 'null_value_not_allowed';
  END IF;
  LOOP
    -- Each statement of a volatile function sees what was committed before it, unless the caller's
    -- transaction is REPEATABLE READ: there, rows that are not visible yet never become so.
    SELECT count(*) FILTER (WHERE c.incarnation <> history),
           count(*) FILTER (WHERE c.index IS NULL OR c.index < w.index)
      INTO other, behind
      FROM (SELECT split_part(p, '.', 1)::bigint AS partition,
                   split_part(p, '.', 2)::bigint AS index FROM unnest(parts) p) w
      LEFT JOIN checkpoint c ON c.partition = w.partition
        AND (projected IS NULL OR c.projection = projected);
    IF other > 0 THEN
      RAISE EXCEPTION 'the position is of another incarnation of the cluster'
        USING ERRCODE = 'object_not_in_prerequisite_state';
    END IF;
    IF behind = 0 THEN RETURN true; END IF;
    IF clock_timestamp() >= started + timeout THEN
      IF of IS NOT NULL AND NOT EXISTS (SELECT FROM checkpoint WHERE projection = projected) THEN
        RAISE EXCEPTION 'no tables are called %: the names are in checkpoint', of
          USING ERRCODE = 'undefined_table';
      END IF;
      RETURN false;
    END IF;
    PERFORM pg_sleep(0.01);
  END LOOP;
END $$;
ALTER FUNCTION wait_for(text, interval, text) SET search_path FROM CURRENT;
COMMENT ON FUNCTION wait_for(text, interval, text) IS
  'Waits until all views, or one, hold all up to the position: true, or false at the time-out'`;

const WAIT_FOR_MILLISECONDS = `
CREATE FUNCTION wait_for(pos text, timeout_ms bigint, of text DEFAULT NULL) RETURNS boolean
LANGUAGE sql VOLATILE AS $$
  SELECT wait_for(pos, timeout_ms * interval '1 millisecond', of)
$$;
ALTER FUNCTION wait_for(text, bigint, text) SET search_path FROM CURRENT;
COMMENT ON FUNCTION wait_for(text, bigint, text) IS
  'wait_for with its time-out in milliseconds'`;

/**
 * Beside a second overload PostgreSQL no longer knows which one `wait_for('m1…', '5 seconds')`
 * means, nor a parameter that a driver sends without a type, and then takes one for text.
 */
const WAIT_FOR_TEXT = `
CREATE FUNCTION wait_for(pos text, timeout text, of text DEFAULT NULL) RETURNS boolean
LANGUAGE sql VOLATILE AS $$
  SELECT wait_for(pos, CASE
    WHEN timeout ~ '^\\s*-?[0-9]+\\s*$' THEN timeout::bigint * interval '1 millisecond'
    ELSE timeout::interval END, of)
$$;
ALTER FUNCTION wait_for(text, text, text) SET search_path FROM CURRENT;
COMMENT ON FUNCTION wait_for(text, text, text) IS
  'wait_for with an interval as text, 5 seconds, or with milliseconds, 5000'`;

/**
 * How far the tables in use stand, for the statement that reads them: a stable function sees what
 * its caller's statement sees. In PL/pgSQL its plan is kept for each connection; the same query
 * written into every list costs more to plan than to run.
 */
const STANDING = `
CREATE FUNCTION standing(of text) RETURNS text
LANGUAGE plpgsql STABLE PARALLEL SAFE AS $$
BEGIN
  RETURN (SELECT v.version || ':' ||
      string_agg(c.incarnation || '.' || c.partition || '.' || c.index, ',')
    FROM projection_checkpoint c JOIN projection_version v USING (projection, version)
    WHERE v.projection = standing.of AND v.state = 'live' GROUP BY v.version);
END $$;
ALTER FUNCTION standing(text) SET search_path FROM CURRENT;
COMMENT ON FUNCTION standing(text) IS
  'version:incarnation.partition.index,… of a projection''s tables in use'`;

/** Rights on `checkpoint` stand for rights on all views: so those get them that are made later. */
const SHARE_VIEWS = `
CREATE FUNCTION share_views() RETURNS void
LANGUAGE plpgsql VOLATILE AS $$
DECLARE
  share text;
BEGIN
  FOR share IN
    SELECT format('GRANT SELECT ON %s TO %I', v.oid::regclass, r.rolname)
      FROM pg_class c CROSS JOIN aclexplode(c.relacl) a JOIN pg_roles r ON r.oid = a.grantee
      JOIN pg_class v ON v.relnamespace = c.relnamespace AND v.relowner = c.relowner
      WHERE c.oid = 'checkpoint'::regclass AND a.privilege_type = 'SELECT' AND v.relkind = 'v'
        AND NOT has_table_privilege(r.oid, v.oid, 'SELECT')
  LOOP
    EXECUTE share;
  END LOOP;
END $$;
ALTER FUNCTION share_views() SET search_path FROM CURRENT;
COMMENT ON FUNCTION share_views() IS
  'Lets every role that may read checkpoint read all other views'`;

/** No view is made meanwhile: it would be missed here, and not know of the role there. */
const LET_READ = `
CREATE FUNCTION let_read(role text) RETURNS void
LANGUAGE plpgsql VOLATILE STRICT AS $$
BEGIN
  LOCK TABLE projection_version IN EXCLUSIVE MODE;
  EXECUTE format('GRANT USAGE ON SCHEMA %I TO %I', current_schema(), role);
  EXECUTE format('GRANT SELECT ON checkpoint TO %I', role);
  PERFORM share_views();
END $$;
ALTER FUNCTION let_read(text) SET search_path FROM CURRENT;
COMMENT ON FUNCTION let_read(text) IS
  'Lets a role read all views, also those made later, and call the functions; nothing else'`;
