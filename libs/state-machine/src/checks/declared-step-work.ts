import { inputBytesOf, rejection, type Rejection } from '@metad/eventsourcing';
import {
  MAX_PATTERN_WORK,
  patternWork,
  TOO_MUCH_PATTERN_WORK,
  type KindRegistry,
} from '@metad/kinds/rules';
import type { EntryExecution } from '../state/entry-execution.js';
import { maxRecordBytesPerCommand, MERGED_CHANGE_COST } from './work.js';

/**
 * Counts the work of the declared commands in one batch or part. The leader estimates the work of a
 * batch from its request, but the values that a declared command writes, and the records whose
 * remainders it changes, are known only when the entry is applied. The steps after it may write the
 * records that it has enlarged, so they count too. This limit is a replicated rule.
 */
export class DeclaredStepWork {
  private bytes = 0;
  private patternWork = 0;
  /** The records that have changed without an intent. Their further changes are merged. */
  private readonly mergeable = new Set<string>();

  constructor(private readonly registry: KindRegistry) {}

  /** Adds the step whose changes begin at the index `first`. Returns a rejection above a limit. */
  add(execution: EntryExecution, first: number): Rejection | null {
    for (const [offset, change] of execution.changes.slice(first).entries()) {
      const { kind, key, after, origin } = change;
      const bytes = execution.bytesAfterChange(first + offset);
      const name = `${kind}/${key}`;
      if (origin?.intent === undefined) {
        this.bytes += this.mergeable.has(name) ? bytes * MERGED_CHANGE_COST : bytes;
        this.mergeable.add(name);
      } else {
        this.bytes += bytes + inputBytesOf(change);
        this.mergeable.delete(name);
      }
      if (origin?.cause === 'remainder') continue;
      const fields = this.registry.kind(kind)?.declaration.fields ?? {};
      this.patternWork += patternWork(fields, after?.value);
    }
    return this.check();
  }

  private check(): Rejection | null {
    if (this.bytes > maxRecordBytesPerCommand) {
      const max = maxRecordBytesPerCommand;
      const message = `the commands up to this one would process more than ${max} bytes of records; split the batch`;
      return rejection('TOO_LARGE', 'declared-work', message, { limit: 'work', max });
    }
    if (this.patternWork <= MAX_PATTERN_WORK) return null;
    const message = `the batch ${TOO_MUCH_PATTERN_WORK}; split it into smaller batches`;
    const details = { limit: 'patternWork', max: MAX_PATTERN_WORK };
    return rejection('TOO_LARGE', 'declared-work', message, details);
  }
}
