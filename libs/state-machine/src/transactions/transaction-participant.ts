import type { EntryLink } from '@metad/eventsourcing';
import type { PartitionId } from '@metad/foundation';
import { CLAIM_KIND } from '@metad/kinds/rules';
import { createDeduplicationEntry, type RequestHash } from '../deduplication/repeated-command.js';
import type { AcceptedCommandOutcome, CommandOutcome } from '../outcome.js';
import { NOTHING_DONE, type EntryEffect } from '../state/entry-effect.js';
import type { EntryExecution } from '../state/entry-execution.js';
import type { UserPartitionState } from '../state/machine-state.js';
import type { ClaimChange } from '../unique-values/claims.js';
import {
  captureEffects,
  installEffects,
  preparedOutcome,
  recordName,
  type PartEffects,
} from './part-effects.js';
import { StoredEffects } from './stored-effects.js';
import type {
  EntryReference,
  ForgetEntryPayload,
  OutcomeSummary,
  PartEnvelope,
  RejectionSummary,
  ResolveEntryPayload,
} from './transaction-entries.js';
import type {
  ForeignEffects,
  FullResult,
  PreparedResult,
  ResolveResult,
} from './transaction-results.js';
import type { StoredPart } from './transaction-table.js';

/** A `prepare`, or a command that has become one. */
export interface PartRequest extends PartEnvelope {
  readonly home: EntryReference | null;
  readonly requestHash?: RequestHash;
  readonly claims?: readonly ClaimChange[];
}

interface Resolution {
  readonly result: ResolveResult;
  readonly effect: EntryEffect;
}

/**
 * One partition's side of two-phase commit: opens, commits and aborts parts.
 *
 * Invariants:
 * - A commit runs no rule and cannot fail. The locks keep the records as the rules saw them, and a
 *   kind change is settled only after the parts from before it have been resolved.
 * - The state holds no value of another partition's steps, so that an erasure concerns one log.
 */
export class TransactionParticipant {
  constructor(
    private readonly partition: PartitionId,
    private readonly state: UserPartitionState,
  ) {}

  /** Stores an execution as a part, and reserves its versions. The caller must then undo it. */
  open(
    request: PartRequest,
    keys: readonly string[],
    execution: EntryExecution,
    outcome: AcceptedCommandOutcome,
    { claims, references }: ForeignEffects,
  ): PreparedResult | FullResult {
    const { index, term, clock, kinds, transactions } = this.state;
    const { home, namespace, commandId, command, meta } = request;
    const effects = captureEffects(execution, outcome, claims);
    const writes = request.claims === undefined ? [...effects.changes, ...effects.renewed] : [];
    const part: StoredPart = {
      index,
      term,
      home,
      namespace,
      commandId,
      command,
      keys,
      kindsGeneration: kinds.generation,
      time: clock.time,
      age: clock.age,
      actor: meta?.actor ?? null,
      provedBy: request.provedBy ?? null,
      reason: meta?.reason ?? null,
      requestHash: request.requestHash ?? null,
      writes: writes.map(recordName),
      effects: new StoredEffects(effects),
      ...(references && { references }),
    };
    const hasClaims = request.claims !== undefined;
    if (!transactions.hasRoomFor(part, hasClaims, execution.context.level))
      return { status: 'full' };
    transactions.add(part);
    this.state.version = execution.version;
    return this.resultOf(part, effects);
  }

  resultOf(part: StoredPart, effects: PartEffects = part.effects.read()): PreparedResult {
    const outcome = preparedOutcome(effects);
    const { references } = part;
    return {
      status: 'prepared',
      part: this.referenceTo(part),
      outcome,
      claims: effects.claims,
      ...(references && { references }),
    };
  }

  resolve(payload: ResolveEntryPayload): Resolution {
    const { transactions } = this.state;
    transactions.addNeeds(payload.needs);
    const part = transactions.take(payload.part);
    if (part === null) return this.resolution('unknown', NOTHING_DONE);
    if (payload.commit) return this.commit(part, payload);
    const { rejection } = payload;
    if (rejection === undefined) return this.resolution('aborted', NOTHING_DONE);
    this.remember(part, this.briefRejection(rejection), 0);
    return this.resolution('aborted', { ...effectOf(part), rejected: rejection.code });
  }

  forget({ parts, needs }: ForgetEntryPayload): void {
    const { transactions } = this.state;
    transactions.addNeeds(needs);
    for (const part of parts) transactions.commitRecords.delete(part);
  }

  private commit(part: StoredPart, payload: ResolveEntryPayload): Resolution {
    const { others = [], summary } = payload;
    const { records, transactions, index, clock } = this.state;
    const effects = part.effects.read();
    const moment = { context: { index, now: clock.time }, age: clock.age };
    const installed = installEffects(records, part, effects, moment);
    const { changes, outcome } = installed;
    const hasAllSteps = outcome.positions === undefined;
    if (hasAllSteps) this.remember(part, outcome, effects.recordBytes);
    else this.remember(part, this.briefOutcome(summary ?? outcome), 0);
    if (others.length > 0) {
      const { namespace, commandId } = part;
      const decision = this.referenceTo(this.state);
      const record = { part: part.index, namespace, commandId, decision, time: clock.time, others };
      transactions.commitRecords.set(part.index, record);
    }
    // Claims have no events, so they reach no table, history or watch.
    const isOfClaims = changes[0]?.kind === CLAIM_KIND.kind;
    const effect = isOfClaims ? NOTHING_DONE : effectOf(part, installed);
    const link = this.linkOf(payload, hasAllSteps);
    return this.resolution('committed', link ? { ...effect, link } : effect, outcome);
  }

  /**
   * If the home has all steps, the other parts are claims. Claims have no rows, so `others` omits
   * them.
   */
  private linkOf(payload: ResolveEntryPayload, hasAllSteps: boolean): EntryLink | null {
    const isForeign = ({ partition }: EntryReference): boolean => partition !== this.partition;
    const needs = payload.needs.filter(isForeign);
    const others = hasAllSteps ? [] : (payload.others ?? []).filter(isForeign);
    return needs.length === 0 ? null : { part: payload.part, needs, others };
  }

  /** Stores the outcome for retries, if the part is the home's. */
  private remember(part: StoredPart, outcome: CommandOutcome, recordBytes: number): void {
    const { namespace, commandId, requestHash } = part;
    if (requestHash === null) return;
    const request = { namespace, request: { commandId }, requestHash };
    const { remembered, clock } = this.state;
    remembered.add(
      createDeduplicationEntry(request, outcome, { recordBytes }),
      namespace,
      clock.age,
      true,
    );
  }

  private briefOutcome({ changed, version, fence }: OutcomeSummary): CommandOutcome {
    const { index, time, record } = this.briefFields();
    return {
      accepted: true,
      changed,
      version,
      fence,
      events: [],
      index,
      time,
      record,
      brief: true,
    };
  }

  private briefRejection({ code, rule, ...details }: RejectionSummary): CommandOutcome {
    const subject = details.at === undefined ? 'the command' : `commands.${details.at}`;
    const message = `${subject} was rejected by the rule ${rule} when this commandId was first sent`;
    return { accepted: false, rejection: { code, rule, message, details }, ...this.briefFields() };
  }

  private briefFields(): Pick<AcceptedCommandOutcome, 'index' | 'time' | 'record' | 'brief'> {
    return { index: this.state.index, time: this.state.clock.time, record: null, brief: true };
  }

  private resolution(
    status: ResolveResult['status'],
    effect: EntryEffect,
    outcome: AcceptedCommandOutcome | null = null,
  ): Resolution {
    return { result: { status, entry: this.referenceTo(this.state), outcome }, effect };
  }

  private referenceTo({ index, term }: Omit<EntryReference, 'partition'>): EntryReference {
    return { partition: this.partition, index, term };
  }
}

const effectOf = (
  { commandId, command, actor, provedBy, reason }: StoredPart,
  { changes, prolonged }: Pick<EntryEffect, 'changes' | 'prolonged'> = NOTHING_DONE,
): EntryEffect => ({
  commandId,
  command,
  actor,
  provedBy,
  reason,
  changes,
  prolonged,
  rejected: null,
});
