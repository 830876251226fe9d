import { parseLogPosition, type ClusterLogPosition } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import { reaches } from './reader-rules.js';
import type { Reader } from './registration.js';

/** The longest time for which one survey waits for a reader. A later report counts in the next survey. */
const reportMsMax = 500;
const deliveryCheckMs = 10;

export interface ReportingWatch {
  isEnded(): boolean;
  /** Asks the consumer for a report. Returns false if the watch has yet to send a change up to `target`. */
  requestReport(target: ClusterLogPosition): boolean;
}

/** A reader's open watch on this node, with the position that the reader has last reported on it. */
export class NamedWatch {
  reported: string | null = null;
  private parsedReport: ClusterLogPosition | null = null;
  private readonly listeners = new Set<() => void>();

  constructor(
    readonly namespace: string,
    readonly reader: Reader,
    readonly watch: ReportingWatch,
    private readonly clock: Clock,
  ) {}

  /** Throws INVALID_ARGUMENT. */
  recordReport(position: string): void {
    this.parsedReport = parseLogPosition(position);
    this.reported = position;
    for (const listener of [...this.listeners]) listener();
  }

  /** Resolves when the reader has reported `target`, or after `reportMsMax`. */
  async awaitReport(target: ClusterLogPosition): Promise<void> {
    const { clock, watch } = this;
    const endsAt = clock.monotonic() + reportMsMax;
    let isRequested = false;
    while (!reaches(this.parsedReport, target) && !watch.isEnded() && clock.monotonic() < endsAt) {
      isRequested ||= watch.requestReport(target);
      await this.nextReport(isRequested ? Math.ceil(endsAt - clock.monotonic()) : deliveryCheckMs);
    }
  }

  private nextReport(timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        cancel();
        this.listeners.delete(end);
        resolve();
      };
      const cancel = this.clock.after(timeoutMs, end);
      this.listeners.add(end);
    });
  }
}
