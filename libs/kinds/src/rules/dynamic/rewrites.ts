// A kind change rewrites records with ordinary patches. Their command ids tell them from edits.

/** Begins a UUID of version 8, whose layout is free. The digits spell `metad` in ASCII. */
const REWRITE_ID_PREFIX = '6d657461-6400-8';

/** Turns a random UUID into the command id of a rewrite. It keeps 74 random bits. */
export const toRewriteCommandId = (uuid: string): string =>
  REWRITE_ID_PREFIX + uuid.slice(REWRITE_ID_PREFIX.length);

/**
 * A condition that is true if the history row `c` is a rewrite by a kind change. Below feature level 7,
 * only its reason shows that.
 */
export const IS_REWRITE_SQL = `(c.actor IS NULL AND c.proved_by IS NULL AND (
  c.command_id::text LIKE '${REWRITE_ID_PREFIX}%' OR
  c.reason IN ('the kind ' || c.kind || ' was changed', 'a default of the kind ' || c.kind || ' was changed')
)) IS TRUE`;
