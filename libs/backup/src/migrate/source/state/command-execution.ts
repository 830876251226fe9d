import { reject, type Change, type KindRules, type Rejection } from '../rules/decision.js';
import { SOURCE_KINDS } from '../rules/kinds.js';
import { checkExpectation } from '../rules/preconditions.js';
import type {
  SourceAccepted,
  SourceChange,
  SourceEvent,
  SourceOutcome,
  SourceRecord,
  SourceRejected,
  SourceValue,
} from '../source-types.js';
import { hashRecord, type PartitionState, type RecordAddress } from './partition-state.js';

/** The events that give a record a new fence. */
const GRANT_EVENTS = ['OwnershipClaimed', 'OwnershipTransferred'];
/** The events that restart a running lease. */
const LEASE_EVENTS = [...GRANT_EVENTS, 'OwnershipRenewed', 'InstanceRegistered'];

/** A command, or one step of a batch. */
interface Step {
  readonly command: string;
  readonly data: SourceValue;
  readonly expect?: SourceValue | null | undefined;
}

/** Returns the record that a command addresses and its rules; null if there is no single record. */
export function findTarget(
  namespace: string,
  { command, data }: Step,
): { rules: KindRules; address: RecordAddress } | null {
  const rules = SOURCE_KINDS.find(({ commands }) => commands.includes(command));
  if (rules === undefined) return null;
  const key = rules.keyFields.map((field) => data[field] as string).join('/');
  return { rules, address: { kind: rules.kind, namespace, key } };
}

/** Executes one command or expiry entry and collects its effects. A rejection changes nothing. */
export class CommandExecution {
  readonly changes: SourceChange[] = [];
  /** The records after each renewal, including renewals that were rolled back. */
  readonly renewals: SourceRecord[] = [];
  /** The size of the records that count towards `outcomeBytesMax`, even after a rollback. */
  recordBytes = 0;
  private readonly undoLog: [RecordAddress, SourceRecord | null][] = [];

  constructor(private readonly state: PartitionState) {}

  run(namespace: string, step: Step): SourceOutcome {
    const { command, data } = step;
    if (command === 'Batch') return this.runBatch(namespace, data['commands'] as Step[]);
    if (command === 'RenewInstances') return this.renewInstances(namespace, data);
    const target = findTarget(namespace, step);
    if (target !== null) return this.runOnRecord(target.rules, target.address, step);
    const message = `this cluster's rules know no command ${command}`;
    return this.rejectWith(reject('UNKNOWN_COMMAND', 'known-command', message), null);
  }

  /** Ends a lease, unless the record was changed or renewed after the leader proposed that. */
  expire(address: RecordAddress, version: number): void {
    const record = this.state.find(address);
    if (record === null || record.version !== version || !this.state.hasLeaseEnded(record)) return;
    const change = SOURCE_KINDS.find(({ kind }) => kind === record.kind)?.expire?.(record.value);
    if (change === undefined || this.applyChange(address, record, change) !== null) {
      throw new Error(`the lease of ${record.kind} ${record.key} cannot be ended`);
    }
  }

  rejectWith(rejection: Rejection, record: SourceRejected['record']): SourceRejected {
    if (record) this.recordBytes += hashRecord(record).bytes;
    return { accepted: false, index: this.state.index, time: this.state.time, rejection, record };
  }

  private acceptWith(changed: boolean, events: readonly SourceEvent[]): SourceAccepted {
    const { index, time } = this.state;
    return { accepted: true, changed, version: 0, fence: null, index, time, events, record: null };
  }

  private runOnRecord(rules: KindRules, address: RecordAddress, step: Step): SourceOutcome {
    const { state } = this;
    const { command: name, data, expect = null } = step;
    const before = state.find(address);
    const hasLeaseEnded = before !== null && state.hasLeaseEnded(before);
    const context = { expect, hasLeaseEnded, resourceCount: state.countResources(address) };
    const decision =
      checkExpectation(expect, before) ??
      rules.decide(before?.value ?? null, { name, data }, context);
    const events: SourceEvent[] = [];
    if (decision === 'renew') {
      this.renew(before as SourceRecord);
    } else if (decision !== 'unchanged') {
      if ('code' in decision) return this.rejectWith(decision, before);
      const rejection = this.applyChange(address, before, decision);
      if (rejection !== null) return this.rejectWith(rejection, before);
      events.push(decision.event);
    }
    const record = state.find(address);
    const version = (before?.version ?? 0) + events.length;
    const fence = record?.fence ?? null;
    return { ...this.acceptWith(decision !== 'unchanged', events), version, fence, record };
  }

  /** An accepted batch has the events of all steps, and the version and record of the last. */
  private runBatch(namespace: string, steps: readonly Step[]): SourceOutcome {
    let total = this.acceptWith(false, []);
    for (const [at, step] of steps.entries()) {
      const outcome = this.run(namespace, step);
      if (!outcome.accepted) {
        this.rollBack();
        const { rejection } = outcome;
        const message = `commands.${at} (${step.command}): ${rejection.message}`;
        const details = { ...rejection.details, at, command: step.command };
        return { ...outcome, rejection: { ...rejection, message, details } };
      }
      const events = [...total.events, ...outcome.events];
      total = { ...outcome, changed: total.changed || outcome.changed, events };
    }
    return total;
  }

  private rollBack(): void {
    for (const [address, record] of this.undoLog.splice(0).reverse()) {
      this.state.put(address, record);
    }
    this.changes.length = 0;
  }

  private renewInstances(namespace: string, data: SourceValue): SourceOutcome {
    const { service, instanceIds } = data as { service: string; instanceIds: string[] };
    const unknown: string[] = [];
    for (const instanceId of instanceIds) {
      const record = this.state.record('instance', namespace, `${service}/${instanceId}`);
      if (record === null) unknown.push(instanceId);
      else this.renew(record);
    }
    const renewed = instanceIds.length - unknown.length;
    const event = { type: 'InstancesRenewed', data: { service, renewed, unknown } };
    return this.acceptWith(renewed > 0, [event]);
  }

  private renew(record: SourceRecord): void {
    const renewed = { ...record, expiresAt: this.state.time + (record.value['ttlMs'] as number) };
    this.state.put(record, renewed);
    this.undoLog.push([record, record]);
    this.renewals.push(renewed);
  }

  /** Stores the change, or returns a rejection if the record would be too large. */
  private applyChange(
    address: RecordAddress,
    before: SourceRecord | null,
    change: Change,
  ): Rejection | null {
    const after = this.nextRecord(address, before, change);
    const bytes = after === null ? 0 : hashRecord(after).bytes;
    const max = this.state.settings.recordBytesMax;
    if (bytes > max) {
      const message = `the record would have ${bytes} bytes; recordBytesMax is ${max}`;
      return reject('TOO_LARGE', 'record-bytes', message, { limit: 'recordBytesMax', max });
    }
    this.state.put(address, after);
    this.undoLog.push([address, before]);
    this.changes.push({ ...change.event, ...address, before, after });
    this.recordBytes += bytes;
    return null;
  }

  private nextRecord(
    { kind, namespace, key }: RecordAddress,
    before: SourceRecord | null,
    { event, value }: Change,
  ): SourceRecord | null {
    if (value === null) return null;
    const { index, time } = this.state;
    const { owner, ttlMs } = value as { owner?: string; ttlMs?: number };
    const fence = GRANT_EVENTS.includes(event.type) ? index : (before?.fence ?? null);
    const runningUntil = LEASE_EVENTS.includes(event.type) ? null : before?.expiresAt;
    return {
      kind,
      namespace,
      key,
      version: (before?.version ?? 0) + 1,
      fence: owner === undefined ? null : fence,
      value,
      createdAt: before?.createdAt ?? time,
      updatedAt: time,
      index,
      expiresAt: ttlMs === undefined ? null : (runningUntil ?? time + ttlMs),
    };
  }
}
