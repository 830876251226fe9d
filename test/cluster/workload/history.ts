import type { Operation } from '../check/linearizability.js';
import type { RecordInput, RecordOutput } from '../check/record-model.js';
import type { WorkloadRecord } from './subject.js';

/** One operation and its outcome, as observed by the client. */
export interface RecordedOperation extends Operation<RecordInput, RecordOutput> {
  readonly subject: WorkloadRecord;
  readonly client: string;
  /**
   * `failed` means that every attempt was definitely rejected before reaching the log. Any other
   * operation without a reply is `unknown`.
   */
  readonly status: 'answered' | 'unknown' | 'failed';
  /** Log index of an answered command, from its position; null for reads. */
  readonly index: number | null;
  readonly attempts: number;
  /** Error code of the last attempt if it was rejected before the log or lost, otherwise null. */
  readonly trouble: string | null;
}

/**
 * The prefix of the service's message for an internal error. Unlike a timeout, it indicates a bug.
 */
export const internalFault = 'internal fault';

/** The operations that all clients performed, grouped by record. */
export class History {
  readonly bySubject = new Map<WorkloadRecord, RecordedOperation[]>();
  /** Highest acknowledged log index by partition. */
  readonly acknowledged = new Map<number, number>();
  /** Number of operations that ended with an internal error of the service. */
  internalFaults = 0;
  private readonly counts = new Map<string, number>();

  add(performed: RecordedOperation): void {
    const { subject, status, index } = performed;
    if (performed.trouble === internalFault) this.internalFaults += 1;
    const list = this.bySubject.get(subject) ?? [];
    list.push(performed);
    this.bySubject.set(subject, list);
    if (index !== null && status === 'answered') {
      const before = this.acknowledged.get(subject.partition) ?? 0;
      this.acknowledged.set(subject.partition, Math.max(before, index));
    }
    this.count(nameOf(performed), status);
  }

  /** Number of operations by name (`AssignResource`, `read resource`) and status. */
  tally(): Map<string, Record<RecordedOperation['status'], number>> {
    const tally = new Map<string, Record<RecordedOperation['status'], number>>();
    for (const [key, count] of this.counts) {
      const [name = '', status = ''] = key.split('|');
      const row = tally.get(name) ?? { answered: 0, unknown: 0, failed: 0 };
      row[status as RecordedOperation['status']] = count;
      tally.set(name, row);
    }
    return tally;
  }

  /** Returns all commands that clients attempted to send, by command id. */
  commands(): Map<string, RecordedOperation> {
    const commands = new Map<string, RecordedOperation>();
    for (const list of this.bySubject.values()) {
      for (const performed of list) {
        if (performed.input.kind === 'command') commands.set(performed.input.commandId, performed);
      }
    }
    return commands;
  }

  /** Adds an operation to the tally only. */
  count(name: string, status: RecordedOperation['status']): void {
    const key = `${name}|${status}`;
    this.counts.set(key, (this.counts.get(key) ?? 0) + 1);
  }
}

/**
 * Returns the name under which an operation is counted. Rejections get a separate name, so that a
 * command that never succeeds is visible.
 */
function nameOf({ input, output, subject }: RecordedOperation): string {
  if (input.kind === 'read') return `read ${subject.kind}`;
  const name = input.expect ? `${input.command} with expect` : input.command;
  return output?.kind === 'refused' ? `${name} refused` : name;
}
