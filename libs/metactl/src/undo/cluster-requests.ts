// The requests with which `metactl undo` checks and executes its plan.
import { uuidV7 } from '@metad/client';
import { MetadError, type CommandMeta, type RecordBody } from '@metad/contract';
import { incomingRelationsOf, isBeingDeleted, type KindDeclaration } from '@metad/kinds';
import { CliError, isPermanentRejection } from '@metad/terminal/errors.js';
import { fetchDeclarations } from '../records/describe.js';
import { fetchQueryPages } from '../records/query-request.js';
import { isPermissionDeniedError } from '../session/kind-declaration-resolver.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { sendSetRecord } from '../session/send-set-record.js';
import { createTargetReader, type TargetReader } from '../planner/conditions.js';
import { buildRevertRequest, formatChangedRecord, recordsMax } from './changed-record.js';
import type { RevertSender } from './execute-plan.js';
import type { LaterChangeReader } from './later-changes.js';
import type { UndoChecks } from './plan.js';

/** How long to retry one request. This is longer than a leader election takes. */
const patienceMs = 30_000;
/** Maximum number of a record's past states that are read to find a spare value. */
const detoursMax = 16;

/** The sender retries transient errors with the same command id until the timeout. */
export const createRevertSender =
  (
    session: MetactlSession,
    meta: CommandMeta,
    options: { readonly dryRun?: true } = {},
  ): RevertSender =>
  async (request) => {
    const body = {
      commandId: uuidV7(Date.now()),
      ...buildRevertRequest(request),
      meta,
      ...options,
    };
    try {
      await sendSetRecord(session, body, patienceMs);
      return null;
    } catch (error) {
      // Earlier requests of the plan may make room, so only the write can tell.
      if (options.dryRun && isQuotaError(error)) return null;
      if (isPermanentRejection(error)) return error;
      throw error;
    }
  };

const isQuotaError = (error: unknown): boolean =>
  error instanceof MetadError && error.code === 'QUOTA_EXCEEDED';

/**
 * A preview needs only the history, so it skips the checks that fail, with a warning. A real undo skips
 * a check that is not permitted, but only if the cluster repeats the check when the record is written.
 */
export function createUndoChecks(
  session: MetactlSession,
  meta: CommandMeta,
  isPreview: boolean,
  readLaterChanges: LaterChangeReader,
): UndoChecks & { readonly readTarget: TargetReader } {
  function optional<A, R>(
    name: string,
    fallback: R,
    check: (argument: A) => Promise<R>,
  ): typeof check {
    let isSkipped = false;
    return async (argument) => {
      try {
        return isSkipped ? fallback : await check(argument);
      } catch (error) {
        if (!(error instanceof MetadError || error instanceof CliError)) throw error;
        if (!isPreview && !isPermissionDeniedError(error)) throw error;
        if (!isSkipped)
          session.printer.note(
            `warning: the plan may miss conflicts, because ${name} failed: ${error.message}`,
          );
        isSkipped = true;
        return fallback;
      }
    };
  }
  const required: typeof optional = (name, fallback, check) =>
    isPreview ? optional(name, fallback, check) : check;
  const readTarget = createTargetReader(session);
  const readRemainder: UndoChecks['readRemainder'] = async (demand) => {
    const stored = await readTarget(demand);
    return stored === null ? 0 : Number(stored.data[demand.remainder] ?? Infinity);
  };
  let kinds: Promise<readonly KindDeclaration[]> | undefined;
  const listChildren: UndoChecks['listChildren'] = async ({ kind, namespace, id }) => {
    const all = await (kinds ??= fetchDeclarations(session));
    const names: string[] = [];
    for (const relation of incomingRelationsOf(all, kind.kind, id)) {
      const child = all.find((one) => one.kind === relation.kind);
      if (relation.role !== 'children' || child === undefined) continue;
      const params = { kind: child.kind, id: relation.id, where: relation.where };
      const request = { params, consistency: 'linearizable' };
      // An undo deletes at most `recordsMax` records, so at least one of this many children
      // remains.
      const pages = fetchQueryPages(session, 'Browse', request, recordsMax + 1, namespace);
      for await (const { items } of pages) {
        for (const record of items as unknown as readonly RecordBody[]) {
          // `Browse` takes the id as a prefix.
          if (record.id !== (relation.id ?? record.id)) continue;
          if (!isBeingDeleted(child, record.data)) names.push(formatChangedRecord(record));
        }
      }
    }
    return names;
  };
  const readDetours: UndoChecks['readDetours'] = async ({ record }) => {
    const states: RecordBody['data'][] = [];
    for await (const { record: state } of readLaterChanges(record)) {
      if (state !== null && states.push(state.data) === detoursMax) break;
    }
    return states;
  };
  return {
    readDetours: optional('reading the history of a record', [], readDetours),
    listChildren: required('listing the children', [], listChildren),
    readRemainder: optional('reading a capacity', Infinity, readRemainder),
    readTarget: required('reading the target of a condition', null, readTarget),
    dryRun: optional('a dry run', null, createRevertSender(session, meta, { dryRun: true })),
  };
}
