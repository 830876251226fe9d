import { Inject, Injectable } from '@nestjs/common';
import type { MetadError } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import { CLOCK } from '../common/tokens.js';
import { CommandRejectionEmitter } from './command-rejection-emitter.js';

/** A command that this node answered with an error. */
export interface RecentCommandRejection {
  /** Time of the rejection, in milliseconds since the Unix epoch. */
  readonly at: number;
  readonly namespace: string;
  readonly command: string;
  readonly error: MetadError;
}

/** Number of rejected commands that are kept. The newest replaces the oldest. */
const rejectionsMax = 256;

/** Keeps the most recent rejected commands of this node for the dashboard. */
@Injectable()
export class RecentRejections {
  private readonly slots: RecentCommandRejection[] = [];
  private next = 0;

  constructor(rejections: CommandRejectionEmitter, @Inject(CLOCK) clock: Pick<Clock, 'now'>) {
    rejections.onRejected(({ namespace, command, error }) => {
      this.slots[this.next] = { at: clock.now(), namespace, command, error };
      this.next = (this.next + 1) % rejectionsMax;
    });
  }

  /** Returns the rejections, newest first. */
  newest(): RecentCommandRejection[] {
    return [...this.slots.slice(this.next), ...this.slots.slice(0, this.next)].reverse();
  }
}
