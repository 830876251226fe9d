// A resealing is a patch that changes the key of some secrets and none of their values. The rules and
// the history have no key with which to see that, so they rely on the command id. `sealRequest` accepts
// such an id only after it has compared the values. Any other write that changes a sealed text counts as
// a change of the secret.
import { SEALED_PREFIX } from '../../secret-fields.js';

/** Follows the prefix of a rewrite's id; see `rewrites.ts`. */
const RESEALING_ID_PREFIX = '6d657461-6401-8';

export const RESEALING_REASON = 'metactl secret rotate';

/** Turns a random UUID into the command id of a resealing. */
export const toResealingCommandId = (uuid: string): string =>
  RESEALING_ID_PREFIX + uuid.slice(RESEALING_ID_PREFIX.length);

export const isResealing = ({ commandId }: { readonly commandId?: string }): boolean =>
  commandId?.startsWith(RESEALING_ID_PREFIX) === true;

const keyIdSql = (text: string): string => `substring(${text} FROM '^${SEALED_PREFIX}(.{8}):')`;

/**
 * A condition that is true if the history row `c` is a resealing. Release 0.7 used ordinary command ids, so
 * its resealings are the rows that have the reason and change the key of a value.
 */
export const IS_RESEALING_SQL = `(CASE WHEN c.command_id::text LIKE '${RESEALING_ID_PREFIX}%' THEN true
  WHEN c.reason = '${RESEALING_REASON}' THEN EXISTS (
    SELECT FROM jsonb_each_text((
      SELECT p.record::jsonb FROM change p WHERE p.kind = c.kind AND p.namespace = c.namespace
        AND p.record_id = c.record_id AND (p.index, p.step) < (c.index, c.step)
      ORDER BY p.index DESC, p.step DESC LIMIT 1)) field
    WHERE ${keyIdSql('field.value')} <> ${keyIdSql('c.record::jsonb ->> field.key')})
  ELSE false END)`;
