import { setTimeout as sleep } from 'node:timers/promises';
import type { AdminOperations } from '@metad/client';
import { CheckFailedError, isTransientError, NoRespondersError, UsageError } from '../../errors.js';
import { booleanFlag, integerFlag, type FlagValues } from '../flags.js';
import { confirm } from '../input/confirm.js';
import { CliOutputPrinter } from '../output/printer.js';
import type { MetactlSession } from '../session/session.js';

export type ReplyOf<Name extends keyof AdminOperations> = AdminOperations[Name]['reply'];
type CheckReply = ReplyOf<'retention.check'>;
type Targets = ReplyOf<'retention.trim'>['targets'];

const defaultWaitMs = 300_000;
const pollMs = 250;
/** Interval between the notes that name the nodes for which `--wait` is still waiting. */
const progressNoteMs = 5_000;
/** Request timeout of a trim or an erasure, for which the server searches the log and counts rows. */
export const removalTimeoutMs = 60_000;

/** The flags that `retention trim` and `erase` have in common. */
export const REMOVAL_FLAGS = {
  dryRun: booleanFlag('show what would be removed, without removing it'),
  yes: booleanFlag('do not ask for confirmation'),
  wait: booleanFlag(
    'wait until every node has removed the data; exits with code 7 and names the nodes that have not',
  ),
  waitMs: integerFlag(
    '<ms>',
    `with --wait: how long to wait (default: ${defaultWaitMs})`,
    0,
    86_400_000,
  ),
};

/** An irreversible removal of history: a trim or an erasure. */
interface Removal<Reply> {
  send(dryRun: boolean): Promise<Reply>;
  /** Prints the history that the removal covers. */
  print(printer: CliOutputPrinter, reply: Reply): void;
  /** Returns the confirmation question for the result of a dry run. */
  question(preview: Reply): string;
  /** Returns the closing message. `isChecked` is true if every node has confirmed the removal. */
  conclusion(reply: Reply, isChecked: boolean): string;
}

/** Previews a removal, asks for confirmation, sends the removal and waits, as the flags demand. */
export async function runRemoval<Reply extends { readonly targets: Targets }>(
  session: MetactlSession,
  { dryRun, yes, wait, waitMs }: FlagValues<typeof REMOVAL_FLAGS>,
  removal: Removal<Reply>,
): Promise<void> {
  const { printer } = session;
  const isTable = printer.format === 'table';
  if (waitMs !== undefined && !wait) throw new UsageError('--wait-ms requires --wait');
  if (dryRun && wait) throw new UsageError('--dry-run cannot be combined with --wait');
  if (dryRun) {
    const preview = await removal.send(true);
    if (!isTable) return printer.value(preview);
    removal.print(printer, preview);
    return printer.note('This was a dry run; nothing was removed.');
  }
  if (!yes) {
    const preview = await removal.send(true);
    // The preview belongs to the question, so it goes to stderr and is never part of JSON output.
    removal.print(new CliOutputPrinter('table', process.stderr), preview);
    await confirm(removal.question(preview));
  }
  const reply = await removal.send(false);
  if (isTable && yes) removal.print(printer, reply);
  const check = wait ? await waitForNodes(session, reply.targets, waitMs ?? defaultWaitMs) : null;
  if (!isTable) printer.value({ ...reply, ...(check && { check }) });
  if (check?.done === false) {
    const lines = [
      'the removal is committed and continues in the background, but it is not complete:',
      ...describeLaggingNodes(check).map((line) => `  ${line}`),
    ];
    throw new CheckFailedError(lines.join('\n'));
  }
  if (isTable) printer.text(removal.conclusion(reply, check !== null));
}

/** Polls until all nodes have reached the targets or the time is up, and returns the last reply. */
async function waitForNodes(
  session: MetactlSession,
  targets: Targets,
  waitMs: number,
): Promise<CheckReply> {
  const endsAt = performance.now() + waitMs;
  let notedAt = performance.now();
  for (;;) {
    const isLastAttempt = performance.now() >= endsAt;
    try {
      const reply = await session.admin('_any', 'retention', 'check', { targets });
      const check = reply as unknown as CheckReply;
      if (check.done || isLastAttempt) return check;
      if (performance.now() - notedAt >= progressNoteMs) {
        notedAt = performance.now();
        session.printer.note(`waiting: ${describeLaggingNodes(check).join('; ')}`);
      }
    } catch (error) {
      if (isLastAttempt || !(isTransientError(error) || error instanceof NoRespondersError)) {
        session.printer.note('The removal is committed, but its progress could not be checked.');
        throw error;
      }
    }
    await sleep(pollMs);
  }
}

/** Maximum number of partitions that a message lists for one node. */
const listedPartitionsMax = 8;

/** Returns one sentence for each unreachable node, and for each place where a node still has data. */
export function describeLaggingNodes({ unreachable, behind }: CheckReply): string[] {
  const partitionsByPlace = new Map<string, Set<number>>();
  for (const { node, where, partition } of behind) {
    const place = `${node} still has data in its ${where}`;
    partitionsByPlace.set(
      place,
      (partitionsByPlace.get(place) ?? new Set<number>()).add(partition),
    );
  }
  const places = [...partitionsByPlace].map(([place, { size }]) => {
    const listed = [...(partitionsByPlace.get(place) ?? [])].slice(0, listedPartitionsMax);
    const rest = size > listed.length ? ` and ${size - listed.length} more` : '';
    return `${place} (${size === 1 ? 'partition' : 'partitions'} ${listed.join(', ')}${rest})`;
  });
  return [...unreachable.map((node) => `${node} is unreachable`), ...places];
}
