/*
 * The rules in this folder are those of release 0.1 and must never change. That includes their
 * messages, which are part of the stored results. Release 0.1 validated a command's data before
 * writing it to the log, so the rules do not validate it again.
 */
import type { SourceEvent, SourceRejected, SourceValue } from '../source-types.js';

export type Rejection = SourceRejected['rejection'];

export interface Change {
  readonly event: SourceEvent;
  /** The record's new value, or null if the event deletes the record. */
  readonly value: SourceValue | null;
}

/** With `renew`, the record's lease restarts and its version stays. */
export type Decision = Change | Rejection | 'unchanged' | 'renew';

export interface RuleContext {
  readonly expect: SourceValue | null;
  /** True if the record's lease has ended, even if no entry has expired it yet. */
  readonly hasLeaseEnded: boolean;
  /** The number of resources that belong to the record, if it is a tenant. */
  readonly resourceCount: number;
}

export interface KindRules<Value = SourceValue, Command = { name: string; data: SourceValue }> {
  readonly kind: string;
  readonly commands: readonly string[];
  /** The fields of a command's data that form the record key, joined with slashes. */
  readonly keyFields: readonly string[];
  decide(value: Value | null, command: Command, context: RuleContext): Decision;
  expire?(value: Value): Change;
}

export const change = (type: string, data: SourceValue, value: SourceValue | null): Change => ({
  event: { type, data },
  value,
});

export const reject = (
  code: string,
  rule: string,
  message: string,
  details: SourceValue = {},
): Rejection => ({ code, rule, message, details });
