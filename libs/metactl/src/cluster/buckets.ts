import { setTimeout as sleep } from 'node:timers/promises';
import type { BucketComparison, BucketReply } from '@metad/contract';
import { describeState, findBucketWarnings } from '@metad/diagnosis/health/bucket-problems.js';
import { confirm } from '@metad/terminal/confirm.js';
import { CheckFailedError, isTransientError, NoRespondersError } from '@metad/terminal/errors.js';
import { NAMESPACE_FLAG, subcommandWithRequestTimeout } from '../action.js';
import { booleanFlag, integerFlag, keyValueFlag, stringFlag } from '../flags.js';
import type { Printer } from '../output/printer.js';
import {
  fieldColumn,
  fieldColumns,
  markColumnToTruncateFirst,
  timeColumn,
} from '../output/table.js';
import { parseWhereConditions } from '../records/where.js';
import { replyItemsToTableRows, type MetactlSession } from '../session/metactl-session.js';
import { describeOmittedSettings } from './omitted-bucket-settings.js';

/** The default timeout of the subcommands that read or write a whole bucket. */
const wholeBucketMs = 300_000;
const pollMs = 200;

const COLUMNS = [
  ...fieldColumns('name', 'namespace', 'kind', 'node', 'state', 'keys'),
  timeColumn('confirmed', 'confirmedAt'),
];

const SET_FLAGS = {
  namespace: NAMESPACE_FLAG,
  kind: { ...stringFlag('<kind>', 'the kind whose records the bucket holds'), isRequired: true },
  where: keyValueFlag('hold only the records that meet these conditions, such as tier=gold'),
  fields: stringFlag('<names>', 'write only these fields, such as cell,brokers, as a flat object'),
  key: stringFlag(
    '<template>',
    'the form of the keys, such as site.{org}.{name} (default: the key fields, joined by dots)',
  ),
  replicas: integerFlag('<n>', 'the number of replicas of a new bucket (default: 1)', 1, 5),
  takeOver: booleanFlag('replace the keys of another writer, or resume writing after a restore'),
  dryRun: booleanFlag('count the keys that would be added, changed and deleted, and write nothing'),
  yes: booleanFlag('do not ask for confirmation if the bucket has a setting that the flags omit'),
} as const;

export const setBucket = subcommandWithRequestTimeout(
  SET_FLAGS,
  async (session, flags, name) => {
    const { printer, namespace } = session;
    const { key, replicas, takeOver, dryRun, timeout } = flags as typeof flags & {
      timeout: number;
    };
    const declaration = await session.kinds.named(flags.kind ?? '');
    const where = flags.where && parseWhereConditions(flags.where, [declaration]);
    const fields = flags.fields?.split(',').map((field) => field.trim());
    const bucket = { name, namespace, kind: declaration.kind, where, fields, key, replicas };
    const { items } = await session.admin('_any', 'bucket', 'list');
    const before = items.find((one) => one.name === name) ?? bucket;
    const effects = describeOmittedSettings(before, bucket, declaration);
    for (const effect of effects) printer.note(effect);
    if (effects.length > 0 && !dryRun && !flags.yes)
      await confirm(`Replace the declaration of the bucket ${name}?`);
    const reply = await session.admin('_any', 'bucket', 'set', { ...bucket, takeOver, dryRun });
    const { outcome, changes } = reply;
    for (const change of changes ?? [])
      printer.note(`The declaration ${dryRun ? 'would change' : 'has changed'} ${change}.`);
    if (reply.dryRun === undefined) {
      const filled = await waitUntilFilled(session, name, timeout);
      if (printer.format === 'table') printer.rows([{ ...filled }], COLUMNS);
      else printer.value({ ...filled, outcome, ...(changes && { changes }) });
      printWarnings(printer, [filled]);
      if (filled.state === 'live') return;
      throw new CheckFailedError(`the bucket is declared, but ${describeState(filled)}`);
    }
    if (printer.format !== 'table') return printer.value(reply);
    const { comparison, conflict } = reply.dryRun;
    const { missing, changed, unexpected, matching } = comparison;
    printer.text(
      `Keys to add: ${missing}, to change: ${changed}, to delete: ${unexpected}, to leave as they are: ${matching}.`,
    );
    printDetails(printer, comparison);
    if (conflict !== null && !takeOver) printer.note(`The bucket needs --take-over: ${conflict}.`);
    printer.note('This was a dry run; nothing was written.');
  },
  wholeBucketMs,
);

/** Returns the bucket when its first pass has ended, or when the time is up. */
async function waitUntilFilled(
  session: MetactlSession,
  name: string,
  waitMs: number,
): Promise<BucketReply> {
  const endsAt = performance.now() + waitMs;
  for (; ; await sleep(pollMs)) {
    const isLast = performance.now() >= endsAt;
    try {
      const { items } = await session.admin('_any', 'bucket', 'list');
      const bucket = items.find((one) => one.name === name);
      if (bucket === undefined) throw new CheckFailedError(`the bucket ${name} was removed again`);
      if (bucket.state !== 'filling' || isLast) return bucket;
    } catch (error) {
      if (isLast || !(isTransientError(error) || error instanceof NoRespondersError)) throw error;
    }
  }
}

export const listBuckets = subcommandWithRequestTimeout({}, async (session) => {
  const { printer } = session;
  const reply = await session.admin('_any', 'bucket', 'list');
  printer.rows(replyItemsToTableRows(reply), [
    ...COLUMNS,
    markColumnToTruncateFirst(fieldColumn('reason')),
  ]);
  if (printer.format !== 'table') return;
  // A terminal cuts off the end of a reason, which is where its command is.
  for (const { name, reason } of reply.items)
    if (reason !== null) printer.note(`${name}: ${reason}`);
  printWarnings(printer, reply.items);
});

function printWarnings(printer: Printer, buckets: readonly BucketReply[]): void {
  for (const warning of findBucketWarnings(buckets)) printer.note(`warning: ${warning}`);
}

export const verifyBucket = subcommandWithRequestTimeout(
  {},
  async (session, _flags, name) => {
    const { printer } = session;
    const comparison = await session.admin('_any', 'bucket', 'verify', { name });
    const { equal, matching, missing, changed, unexpected } = comparison;
    if (printer.format !== 'table') printer.value(comparison);
    else {
      printer.text(
        equal
          ? `The bucket ${name} equals its records. Keys compared: ${matching}.`
          : `Keys missing: ${missing}, changed: ${changed}, unexpected: ${unexpected}, matching: ${matching}.`,
      );
      printDetails(printer, comparison);
    }
    if (equal) return;
    throw new CheckFailedError(
      `the bucket ${name} differs from its records; see metactl bucket list, or run metactl bucket rebuild ${name}`,
    );
  },
  wholeBucketMs,
);

function printDetails(printer: Printer, { differences, skipped }: BucketComparison): void {
  if (skipped > 0)
    printer.text(`Keys skipped, because their records changed meanwhile: ${skipped}.`);
  if (differences.length > 0) printer.rows(differences, fieldColumns('key', 'difference'));
}

export const rebuildBucket = subcommandWithRequestTimeout(
  {
    purgeMarkers: booleanFlag(
      'first remove delete markers of any age; a watcher that is behind can then miss deletions',
    ),
  },
  async (session, { purgeMarkers }, name) => {
    const { printer } = session;
    const bucket = await session.admin('_any', 'bucket', 'rebuild', { name, purgeMarkers });
    if (printer.format === 'table') printer.rows([bucket], COLUMNS);
    else printer.value(bucket);
  },
  wholeBucketMs,
);

export const removeBucket = subcommandWithRequestTimeout({}, async (session, _flags, name) => {
  const { printer } = session;
  const reply = await session.admin('_any', 'bucket', 'remove', { name });
  if (printer.format !== 'table') return printer.value(reply);
  printer.text(
    `metad no longer writes the bucket ${name}. Its keys remain; nats kv del ${name} deletes them.`,
  );
});
