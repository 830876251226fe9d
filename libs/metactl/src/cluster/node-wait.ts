import { setTimeout as sleep } from 'node:timers/promises';
import { CheckFailedError, isUnavailable } from '@metad/terminal/errors.js';
import { CONTEXT_FLAG, offlineSubcommand } from '../action.js';
import { booleanFlag, timeSpanFlag } from '../flags.js';
import { MetactlSession, validateSubjectToken } from '../session/metactl-session.js';
import { NodeReadiness } from './node-readiness.js';
import { fetchClusterOverview } from './overview.js';

const defaultTimeoutMs = 300_000;
/** A frozen member delays each poll by this time. */
const requestTimeoutMs = 3_000;
const pollMs = 500;
const noteEveryMs = 5_000;

const FLAGS = {
  timeout: timeSpanFlag('ms', 'how long to wait (default: 5m)', 1, 86_400_000),
  quiet: booleanFlag('do not report what is missing until the timeout'),
  context: CONTEXT_FLAG,
};

/**
 * `metactl node wait n1` opens its own connection, because the broker may start later than the
 * command. It uses only operations that the role `jobs` has.
 *
 * A node has caught up when it has applied the entries that were committed when the wait began, and
 * its tables must be live or paused. The log line `ready` does not wait for the tables.
 */
export const waitForNodes = offlineSubcommand(FLAGS, async (printer, values, ...named) => {
  const { timeout = defaultTimeoutMs, quiet, context } = values;
  const nodes = [...new Set(named)].map((node) => validateSubjectToken('node', node));
  const readiness = new NodeReadiness(nodes);
  const endsAt = performance.now() + timeout;
  let noted = { text: '', at: performance.now() };

  /** Pauses before the next attempt, or throws if the time is over. */
  const pauseOrGiveUp = async (missing: readonly string[]): Promise<void> => {
    const [text, now] = [missing.join('; '), performance.now()];
    if (now >= endsAt) {
      if (printer.format !== 'table') printer.value({ ok: false, missing });
      throw new CheckFailedError(`not ready after ${timeout / 1_000} s: ${text}`);
    }
    if (!quiet && text !== noted.text && now - noted.at >= noteEveryMs) {
      printer.note(`waiting: ${text}`);
      noted = { text, at: now };
    }
    await sleep(Math.min(pollMs, endsAt - now));
  };

  /** Repeats `attempt` until nothing is missing. */
  const repeat = async (attempt: () => Promise<string[]>): Promise<string[]> => {
    for (;;) {
      const missing = await attempt().catch(explainUnavailability);
      if (missing.length === 0) return missing;
      await pauseOrGiveUp(missing);
    }
  };

  const connection = { timeout: requestTimeoutMs, ...(context !== undefined && { context }) };
  await repeat(() =>
    MetactlSession.runBriefly(connection, (session) =>
      repeat(async () => readiness.findMissing(await fetchClusterOverview(session))),
    ),
  );
  if (printer.format !== 'table') printer.value({ ok: true, missing: [] });
  else printer.text(`ready: ${nodes.join(', ') || 'all members'}`);
});

function explainUnavailability(error: unknown): string[] {
  if (isUnavailable(error)) return [(error as Error).message];
  throw error;
}
