// Submits one declaration and follows its change to the end.
import { setTimeout as sleep } from 'node:timers/promises';
import { MetadError, type KindOutcome } from '@metad/contract';
import { isJsonEqual } from '@metad/eventsourcing';
import {
  CliRejectedError,
  CliTimeoutError,
  isTransientError,
  NoRespondersError,
} from '@metad/terminal/errors.js';
import { isPermissionDeniedError } from '../session/kind-declaration-resolver.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { ChangeProgress, fetchKindState, type KindState } from './kind-state.js';
import { formatValidationErrors, rejectionError, submitKind } from './kind-source.js';
import { describeRefusal } from './migration-hint.js';
import type { KindPlan, ReviewedOutcome } from './plan-kinds.js';

const pollMs = 250;
/** How long to wait for a cluster that does not answer. The change itself continues. */
const absenceMsMax = 60_000;

/** Applies one declaration. Throws a `CliRejectedError` that locates each error in its file. */
export async function applyKind(session: MetactlSession, plan: KindPlan): Promise<ReviewedOutcome> {
  const {
    source,
    planned: { kind, loosens, records, warnings: printed = [] },
  } = plan;
  const progress = new ChangeProgress(kind, (text) => session.printer.note(text));
  try {
    const outcome = await submitAndWait(session, plan, progress);
    const added = (outcome.warnings ?? []).filter((one) => !printed.includes(one));
    for (const warning of outcome.outcome === 'unchanged' ? [] : added)
      session.printer.note(`warning: ${warning}`);
    const warnings = [...printed, ...added];
    return {
      ...outcome,
      ...(warnings.length > 0 && { warnings }),
      ...(loosens && { loosens }),
      ...(records && { records }),
    };
  } catch (error) {
    if (error instanceof MetadError && error.details['rule'] === 'records-fit') {
      throw new CliRejectedError(await describeRefusal(session, source, error));
    }
    throw rejectionError(formatValidationErrors(error, source));
  } finally {
    progress.end();
  }
}

async function submitAndWait(
  session: MetactlSession,
  { source, planned }: KindPlan,
  progress: ChangeProgress,
): Promise<KindOutcome> {
  const { kind } = planned;
  // The node holds the request for several seconds if the change takes that long.
  const request = submitKind(session, source, false).catch(
    async (error: unknown): Promise<KindOutcome> => {
      // The change continues if that node dies.
      const state =
        planned.checksRecords === true && error instanceof CliTimeoutError
          ? await fetchKindState(session, kind).catch(() => null)
          : null;
      if ((state?.generation ?? 0) <= (planned.generation ?? 0)) throw error;
      return { ...planned, outcome: 'changing' };
    },
  );
  const pollOnce = async (): Promise<null> => {
    await sleep(pollMs, null, { ref: false });
    if (!progress.hasEnded) progress.update(await fetchKindState(session, kind).catch(() => null));
    return null;
  };
  let first = planned.checksRecords === true ? null : await request;
  while (first === null) first = await Promise.race([request, pollOnce()]);
  if (first.outcome !== 'changing') return first;
  const state = await pollUntilSettled(session, planned, progress);
  if (state === null) {
    // Without permission for `kind.show`, only another submission can wait for managed fields.
    let reply = first;
    while (reply.usesManagedFields === true) reply = await submitKind(session, source, false);
    return reply === first ? first : { ...reply, outcome: 'changed', changes: first.changes };
  }
  if (!isJsonEqual(state.written, source.written)) {
    const { reason = 'another declaration has replaced this one', ...details } =
      state.refused ?? {};
    throw new MetadError('RULE_VIOLATED', `kind ${kind} was not changed: ${reason}`, {
      rule: 'records-fit',
      kind,
      ...details,
    });
  }
  // The declaration is in effect, so this request changes nothing. It waits for the nodes' tables.
  const confirmed = await submitKind(session, source, false);
  return { ...confirmed, outcome: 'changed', changes: first.changes, checksRecords: true };
}

/** Returns null if the user may not read the state of the kind. */
async function pollUntilSettled(
  session: MetactlSession,
  { kind, generation = 0 }: KindOutcome,
  progress: ChangeProgress,
): Promise<KindState | null> {
  for (let answeredAt = performance.now(); ; await sleep(pollMs)) {
    try {
      const state = await fetchKindState(session, kind);
      answeredAt = performance.now();
      // A node that lags may still report the state from before the change.
      if (state.state === 'ready' && (state.generation ?? 0) > generation) return state;
      progress.update(state);
    } catch (error) {
      if (isPermissionDeniedError(error)) return null;
      if (!isTransientError(error) && !(error instanceof NoRespondersError)) throw error;
      if (performance.now() - answeredAt < absenceMsMax) continue;
      throw new CliTimeoutError(
        `no node has answered for ${absenceMsMax / 1_000} s; the change continues, and metactl kind show ${kind} reports its state`,
      );
    }
  }
}
