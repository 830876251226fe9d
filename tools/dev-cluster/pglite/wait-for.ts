/**
 * `wait_for` sleeps until the nodes have written, which they cannot do while it occupies PGlite's
 * only session. On PGlite it therefore raises an error in place of sleeping. The pooler rolls the
 * request back, serves other clients and repeats the request, with the elapsed time in a setting.
 * The wait does not count towards the time limit of a user's transaction.
 */
import { sqlOf } from './messages.js';

export const WAITED_SETTING = 'metad.waited';

/** A client receives this message only if its request cannot be repeated. */
const MESSAGE =
  'on PGlite, wait_for cannot wait inside a transaction, DO or CALL: call it before BEGIN';

/** Adapts every `wait_for` that still sleeps. The replaced text is from a released migration. */
export const ADAPT_WAIT_FOR = `DO $do$ DECLARE definition text; BEGIN
  FOR definition IN SELECT pg_get_functiondef(oid) FROM pg_proc
    WHERE proname IN ('wait_for', 'wait_for_compact')
      AND prosrc LIKE '%>= started + timeout%PERFORM pg_sleep(0.01)%'
  LOOP
    EXECUTE replace(replace(definition,
      'PERFORM pg_sleep(0.01)', $$RAISE feature_not_supported USING MESSAGE = '${MESSAGE}'$$),
      'started + timeout', $$started + timeout -
        coalesce(nullif(current_setting('${WAITED_SETTING}', true), ''), '0')::interval$$);
  END LOOP;
END $do$`;

/** True if `wait_for` interrupted a request of which no part can have been committed. */
export function shouldRepeat(messages: Uint8Array[], response: Buffer): boolean {
  return (
    response.includes(`\0M${MESSAGE}\0`) &&
    !response.includes('COMMIT\0') &&
    !/(?:^|;)\s*(?:DO|CALL)\b/i.test(messages.map(sqlOf).join(';'))
  );
}
