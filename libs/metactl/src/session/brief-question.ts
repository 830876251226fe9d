// Help and shell completion use the cluster if it answers at once, and otherwise do without it.
import { setTimeout as sleep } from 'node:timers/promises';
import { MetactlSession } from './metactl-session.js';

/** The timeout is short, because the user has pressed Tab or asked for help, and is waiting. */
const answerMsMax = 1_000;

/** Returns null if the question fails or takes too long. End the process with `printAndExit`. */
export function askBriefly<Answer>(
  values: object,
  ask: (session: MetactlSession) => Promise<Answer>,
): Promise<Answer | null> {
  const answer = new Promise<Answer>((resolve, reject) => {
    MetactlSession.run(values, (session) => ask(session).then(resolve)).catch(reject);
  });
  return Promise.race([answer.catch(() => null), sleep(answerMsMax, null)]);
}

/** Ends the process after the output, because an unanswered question would keep it running. */
export function printAndExit(text: string): void {
  process.stdout.write(text, () => process.exit(0));
}
