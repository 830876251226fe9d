import {
  ALL_NAMESPACES,
  MetadError,
  READER_LIMITS,
  type ReaderStatus,
  type ReaderWaitReply,
} from '@metad/contract';
import { formatDuration } from '@metad/foundation';
import { CheckFailedError, CliTimeoutError } from '@metad/terminal/errors.js';
import {
  NAMESPACE_FLAG,
  NAMESPACE_OR_ALL_FLAG,
  subcommandWithClusterConnection,
  subcommandWithRequestTimeout,
  timeoutFlag,
} from '../action.js';
import { booleanFlag, stringFlag, timeSpanFlag } from '../flags.js';
import type { Printer } from '../output/printer.js';
import {
  fieldColumn,
  fieldColumns,
  markColumnToTruncateFirst,
  type OutputTableColumn,
} from '../output/table.js';
import { validateSubjectToken } from '../session/metactl-session.js';

const defaultWaitMs = 30_000;

const durationColumn = (title: string, name: keyof ReaderStatus): OutputTableColumn => ({
  title,
  isWhole: true,
  of: ({ [name]: ms }) => {
    if (typeof ms !== 'number' || ms === 0) return null;
    return ms < 10_000 && ms % 1_000 !== 0 ? `${ms} ms` : formatDuration(ms);
  },
});

const COLUMNS: readonly OutputTableColumn[] = [
  // Users copy these two into `reader forget`.
  { ...fieldColumn('reader'), isWhole: true },
  { ...fieldColumn('instance'), isWhole: true },
  ...fieldColumns('kind', 'state'),
  durationColumn('behind', 'behindMs'),
  durationColumn('bound', 'maxStaleMs'),
];

const FAILURE_COLUMN = markColumnToTruncateFirst(fieldColumn('failure'));

function printReaders(printer: Printer, readers: readonly ReaderStatus[], columns = COLUMNS): void {
  const rows = readers.map((reader) => ({ ...reader }));
  const hasFailure = readers.some(({ failure }) => failure !== undefined);
  printer.rows(rows, hasFailure ? [...columns, FAILURE_COLUMN] : columns);
}

export const listReaders = subcommandWithRequestTimeout(
  { namespace: NAMESPACE_OR_ALL_FLAG },
  async (session, _flags, word?: string) => {
    const { printer } = session;
    const namespace = session.namespaceOrNull === null ? ALL_NAMESPACES : session.namespace;
    const kind = word === undefined ? undefined : (await session.kinds.named(word)).kind;
    const reply = await session.admin('_any', 'reader', 'list', { namespace, kind });
    const { items, left, unavailablePartitions } = reply;
    const scope = namespace === ALL_NAMESPACES ? fieldColumns('namespace') : [];
    printReaders(printer, items, [...scope, ...COLUMNS]);
    if (left > 0) printer.note(`Readers not listed, which are no further behind: ${left}.`);
    if (unavailablePartitions.length === 0) return;
    throw new CheckFailedError(
      `the list may be incomplete, because no leader answered for partition ${unavailablePartitions.join(', ')}`,
    );
  },
);

const WAIT_FLAGS = {
  namespace: NAMESPACE_FLAG,
  position: stringFlag('<position>', 'the position of a write (default: every earlier write)'),
  expect: {
    ...stringFlag('<names>', 'the readers that must be registered, such as billing,gateway'),
    read: (given: string, _flag: string, before: readonly string[] = []) => [
      ...before,
      ...given.split(',').map((name) => validateSubjectToken('reader', name.trim())),
    ],
  },
  assumeBound: timeSpanFlag(
    'ms',
    `the longest bound of any reader; after a restore, readers get this long to register (default: ${READER_LIMITS.assumeBoundMs})`,
    0,
    86_400_000,
  ),
  allowFailures: booleanFlag('succeed although a reader reports that its onChange has failed'),
  timeout: timeoutFlag(`how long to wait (default: ${defaultWaitMs})`),
};

/** Sends no administrative request, so that the broker role of a service suffices. */
export const waitForReaders = subcommandWithClusterConnection(
  WAIT_FLAGS,
  async (session, flags, kind) => {
    const { position, expect, assumeBound, allowFailures, timeout = defaultWaitMs } = flags;
    const { printer, namespace } = session;
    const client = await session.client();
    const options = {
      position,
      expect,
      assumeBoundMs: assumeBound,
      requireSuccess: !allowFailures,
      timeoutMs: timeout,
    };
    const state = await client
      .waitForReaders(validateSubjectToken('kind', kind), options)
      .catch(stateAtTimeout);
    if (printer.format === 'table') printWait(printer, `${kind} in ${namespace}`, state);
    else printer.value(state);
    if (state.done) return;
    throw new CheckFailedError(
      `timed out after ${timeout} ms waiting for the readers of ${kind}: ${state.reason}`,
    );
  },
);

/** Throws if no node has answered, because that says nothing about the readers. */
function stateAtTimeout(error: unknown): ReaderWaitReply {
  if (!(error instanceof MetadError) || error.code !== 'DEADLINE_EXCEEDED') throw error;
  if (error.details['done'] !== false) throw new CliTimeoutError(error.message);
  return error.details as unknown as ReaderWaitReply;
}

function printWait(printer: Printer, scope: string, state: ReaderWaitReply): void {
  const { done, covered, pending, failed = [], unnamedWatches, silentNodes, buckets } = state;
  const warn = (text: string): void => printer.note(`warning: ${text}`);
  for (const { reader, answered, expired } of covered) {
    const silent = expired > 0 ? `, ${expired} silent for longer than the bound` : '';
    printer.text(`${reader}: ${answered} answered${silent}`);
  }
  if (pending.length > 0) printReaders(printer, pending);
  for (const { reader, instance, failure } of failed)
    warn(`${reader} ${instance} reports a failure of onChange: ${failure}`);
  if (done && failed.length > 0) warn(`what these readers derive from ${scope} may be older`);
  else if (done && covered.length > 0)
    printer.text(`No named reader of ${scope} serves older data.`);
  else if (done) warn(`${scope} has no named readers, so the wait covered none; see --expect`);
  if (unnamedWatches > 0) warn(`open watches without a name are not covered: ${unnamedWatches}`);
  if (silentNodes.length > 0)
    warn(`${silentNodes.join(', ')} did not answer, and may have watches without a name`);
  if (buckets.length > 0) warn(`the readers of buckets are not covered: ${buckets.join(', ')}`);
}

export const forgetReader = subcommandWithRequestTimeout(
  { namespace: NAMESPACE_FLAG },
  async (session, _flags, reader, instance?: string) => {
    const { printer, namespace } = session;
    const reply = await session.admin('_any', 'reader', 'forget', { namespace, reader, instance });
    if (printer.format !== 'table') return printer.value(reply);
    const { removed, lapsed } = reply;
    if (removed > 0) printer.text(`Registrations of ${reader} removed: ${removed}.`);
    if (lapsed > 0)
      printer.text(`Registrations of ${reader} that end when their bound has passed: ${lapsed}.`);
    printer.note('A reader that is still connected registers again.');
  },
);
