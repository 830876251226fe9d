// A kind change rewrites records with ordinary patches. Their command ids tell them from edits.

/** Begins a UUID of version 8, whose layout is free. The digits spell `metad` in ASCII. */
const REWRITE_ID_PREFIX = '6d657461-6400-8';

/** Turns a random UUID into the command id of a rewrite. It keeps 74 random bits. */
export const toRewriteCommandId = (uuid: string): string =>
  REWRITE_ID_PREFIX + uuid.slice(REWRITE_ID_PREFIX.length);

/**
 * Returns the command id of the rewrite at `step` in an entry that several rewrites share. The three
 * digits after the prefix count the steps, so the first rewrite has the entry's own id.
 */
export function rewriteCommandIdAt(entryId: string, step: number): string {
  const start = REWRITE_ID_PREFIX.length;
  const counter = (Number.parseInt(entryId.slice(start, start + 3), 16) + step) & 0xfff;
  return entryId.slice(0, start) + counter.toString(16).padStart(3, '0') + entryId.slice(start + 3);
}

/**
 * A condition that is true if the history row `c` is a rewrite by a kind change. Below feature level 7,
 * only its reason shows that.
 */
export const IS_REWRITE_SQL = `(c.actor IS NULL AND c.proved_by IS NULL AND (
  c.command_id::text LIKE '${REWRITE_ID_PREFIX}%' OR
  c.reason IN ('the kind ' || c.kind || ' was changed', 'a default of the kind ' || c.kind || ' was changed')
)) IS TRUE`;
