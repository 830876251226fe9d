import { setTimeout as sleep } from 'node:timers/promises';
import { uuidV7 } from '@metad/client';
import { carryOut, type Attempt } from '../../undo/carry-out.js';
import { conflictTold, told, type ToldRecord } from '../../undo/told.js';
import { declarationsOf } from '../../undo/declarations.js';
import { planUndo, type UndoPlan } from '../../undo/plan.js';
import { settingBack, type ChangedRecord } from '../../undo/changed-record.js';
import { EXIT, isFinal, isPassing, UsageError } from '../../errors.js';
import { whoRuns } from '../../service-requester.js';
import { NAMESPACES, asking } from '../action.js';
import { text, toggle, type ValuesOf } from '../flags.js';
import { confirm } from '../input/confirm.js';
import { momentOf } from '../input/moment.js';
import { Progress } from '../output/progress.js';
import { field, fields, yielding, type Column, type Row } from '../output/table.js';
import type { Session } from '../session/session.js';
import { pagesOf } from './reading.js';
import { fieldsText } from '../output/record-text.js';

const recordsMax = 100_000;
/** How long to retry reverting one record. This is longer than a leader election takes. */
const patienceMs = 30_000;
const pauseMs = 200;

const FLAGS = {
  since: {
    ...text('<moment>', 'undo the changes after this time: ISO 8601, or a duration such as 90s, 30m, 2h or 1d'),
    isRequired: true as const,
  },
  namespace: NAMESPACES,
  actor: text('<name>', 'undo only the changes made by this actor'),
  kind: text('<kind>', 'undo only changes to records of this kind'),
  id: text('<id>', 'undo only changes to this record; requires --kind'),
  apply: toggle('revert the records, using ordinary commands'),
  yes: toggle('with --apply: do not ask for confirmation'),
};

const COLUMNS = [
  ...fields('kind', 'namespace', 'id'),
  ...['now', 'then'].map((title) => {
    const said = ({ [title]: data }: Row) => (data === null ? 'none' : fieldsText(data as Row));
    return yielding({ title, of: said });
  }),
  ...['conflict', 'owner'].map((name) => yielding(field(name))),
];

function show({ printer }: Session, rows: readonly ToldRecord[]): void {
  const isSaid = ({ of }: Column): boolean => rows.some((row) => (of(row) ?? null) !== null);
  printer.rows(rows, COLUMNS.filter(isSaid));
}

/** Reverts recent changes to records: `metactl undo -n prod --since 2h --actor ann --apply`. */
export const undoChanges = asking(FLAGS, async (session, { apply, yes, ...which }) => {
  const { printer } = session;
  const { since, records } = await changed(session, which);
  const names = records.map(({ kind }) => kind);
  const plan = planUndo(records, await declarationsOf(names, (kind) => session.kinds.find(kind)));
  const planned = plan.rounds.flat().length;
  const isTable = printer.format === 'table';
  if (isTable) show(session, told(plan));
  if (apply && planned > 0 && !yes) await confirm(`Revert ${planned} records?`);
  const by = which.actor === undefined ? '' : ` by ${which.actor}`;
  const reason = `undo of changes${by} since ${since}`;
  const refused = apply ? await carriedOut(session, plan, reason) : [];
  const count = planned - refused.length;
  const conflicts = plan.conflicts.length + refused.length;
  if (isTable) {
    if (refused.length > 0) show(session, refused.map(conflictTold));
    const verdict = `${count} ${apply ? 'changed' : 'to change'} back, ${conflicts} in conflict`;
    printer.note(`since ${since}: ${verdict}`);
    if (!apply && count > 0) printer.note('nothing was changed: pass --apply to revert the records');
  } else {
    const records = told(plan, refused);
    printer.value({ since, isApplied: apply === true, count, conflicts, records });
  }
  if (apply && conflicts > 0) process.exitCode = EXIT.rejected;
});

async function carriedOut(session: Session, plan: UndoPlan, reason: string) {
  const progress = new Progress('undo', 'records');
  const count = plan.rounds.flat().length;
  let settled = 0;
  const onSettled = (): void => progress.update((settled += 1), count);
  return carryOut(plan, setting(session, reason), onSettled).finally(() => progress.end());
}

/**
 * Fetches the changed records that match the flags. Throws `UsageError` if there are too many for
 * one undo.
 */
async function changed(session: Session, { kind, id, actor, ...values }: ValuesOf<typeof FLAGS>) {
  const since = momentOf(values.since ?? '', Date.now())?.toISOString();
  if (since === undefined) {
    throw new UsageError(
      `--since ${values.since}: expected a past time with a time zone, or a duration such as 90s, 30m, 2h or 1d`,
    );
  }
  const named = kind === undefined ? undefined : (await session.kinds.named(kind)).kind;
  const records: ChangedRecord[] = [];
  const request = { params: { since, kind: named, id, actor } };
  for await (const { items } of pagesOf(session, 'ChangedSince', request, recordsMax + 1)) {
    records.push(...(items as unknown as readonly ChangedRecord[]));
  }
  if (records.length <= recordsMax) return { since, records };
  const narrower = 'narrow the selection with --kind, --actor or a later --since';
  throw new UsageError(`more than ${recordsMax} records have changed: ${narrower}`);
}

/**
 * Returns the function that reverts one record. It retries transient errors with the same command
 * id until the timeout.
 */
const setting =
  (session: Session, reason: string): Attempt =>
  async (record) => {
    const { namespace } = record;
    const meta = { actor: whoRuns(), reason };
    const body = { namespace, commandId: uuidV7(Date.now()), ...settingBack(record), meta };
    const until = performance.now() + patienceMs;
    for (;;) {
      try {
        await session.admin('_any', 'record', 'set', body);
        return null;
      } catch (error) {
        if (!isPassing(error) || performance.now() > until) {
          if (isFinal(error)) return error;
          throw error;
        }
        await sleep(pauseMs);
      }
    }
  };
