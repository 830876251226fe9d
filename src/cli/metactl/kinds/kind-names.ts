import { setTimeout as sleep } from 'node:timers/promises';
import { BUILT_IN_DECLARATIONS } from '@metad/kinds';
import { MetactlSession } from '../session/metactl-session.js';

/** Timeout for shell completion. It is short because the user has pressed Tab and is waiting. */
const answerMsMax = 1_000;

/**
 * Prints the kind names, one per line, for shell completion, and then exits. Falls back to the
 * built-in kinds if the cluster does not respond in time.
 */
export async function printKindNames(): Promise<void> {
  let names: readonly unknown[] = BUILT_IN_DECLARATIONS.map(({ kind }) => kind);
  const asking = MetactlSession.run({}, async ({ kinds }) => {
    names = (await kinds.list()).map(({ kind }) => kind);
  }).catch(() => undefined); // Shell completion cannot display errors.
  await Promise.race([asking, sleep(answerMsMax)]);
  process.stdout.write(`${names.join('\n')}\n`, () => process.exit(0));
}
