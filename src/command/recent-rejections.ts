import { Inject, Injectable } from '@nestjs/common';
import type { ErrorCode } from '@metad/contract';
import { isObject, type Clock } from '@metad/foundation';
import { detachText } from '@metad/diagnosis/detach-text.js';
import { CLOCK } from '../common/tokens.js';
import { CommandRejectionEmitter, type CommandRejection } from './command-rejection-emitter.js';

/**
 * A command that this node answered with an error. It does not include the error object, whose
 * stack trace would keep the whole request in memory.
 */
export interface RecentCommandRejection {
  /** Time of the rejection, in milliseconds since the Unix epoch. */
  readonly at: number;
  readonly namespace: string;
  readonly command: string;
  readonly code: ErrorCode;
  readonly message: string;
  /** The command's log position if the state machine rejected it, or else null. */
  readonly position: string | null;
  /** The ID of the record that the error refers to, or null if there is none. */
  readonly recordId: string | null;
}

/** Number of rejected commands that are kept. The newest replaces the oldest. */
const rejectionsMax = 256;

/** Keeps the most recent rejected commands of this node for the dashboard. */
@Injectable()
export class RecentRejections {
  private readonly slots: RecentCommandRejection[] = [];
  private next = 0;

  constructor(rejections: CommandRejectionEmitter, @Inject(CLOCK) clock: Pick<Clock, 'now'>) {
    rejections.onRejected((rejection) => {
      this.slots[this.next] = summarizeRejection(rejection, clock.now());
      this.next = (this.next + 1) % rejectionsMax;
    });
  }

  /** Returns the rejections, newest first. */
  newest(): RecentCommandRejection[] {
    return [...this.slots.slice(this.next), ...this.slots.slice(0, this.next)].reverse();
  }
}

export function summarizeRejection(
  { namespace, command, error }: Pick<CommandRejection, 'namespace' | 'command' | 'error'>,
  at: number,
): RecentCommandRejection {
  const { position, record } = error.details;
  return {
    at,
    namespace,
    command,
    code: error.code,
    // A message can quote the beginning of a long value.
    message: detachText(error.message),
    position: typeof position === 'string' ? position : null,
    recordId: isObject(record) && typeof record['id'] === 'string' ? record['id'] : null,
  };
}
