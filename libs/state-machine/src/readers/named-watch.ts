import { parseLogPosition, READER_LIMITS, type ClusterLogPosition } from '@metad/contract';
import { escapeControlCharacters, type Clock } from '@metad/foundation';
import type { SurveyReply } from './reader-ports.js';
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

/** A reader's open watch on this node, with what the reader has last reported on it. */
export class NamedWatch {
  reported: string | null = null;
  failure: string | undefined;
  private parsedReport: ClusterLogPosition | null = null;
  private readonly listeners = new Set<() => void>();

  constructor(
    readonly namespace: string,
    readonly reader: Reader,
    readonly watch: ReportingWatch,
    private readonly clock: Clock,
  ) {}

  /** Throws INVALID_ARGUMENT. */
  recordReport(position: string, failure?: string): void {
    this.parsedReport = parseLogPosition(position);
    this.reported = position;
    this.failure = failure === undefined ? undefined : limitFailure(failure);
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

/** Makes a client's text safe to print on one line, and cuts it at the end of a character. */
function limitFailure(text: string): string {
  const bytes = new Uint8Array(READER_LIMITS.failureBytesMax);
  const escaped = escapeControlCharacters(text.slice(0, bytes.length));
  const { written } = new TextEncoder().encodeInto(escaped, bytes);
  return new TextDecoder().decode(bytes.subarray(0, written));
}

/** Groups watches by their reports. Failures beyond the limit share one text, so that the reply fits into a message. */
export function groupReports(watches: readonly NamedWatch[]): SurveyReply['reports'] {
  const groups = new Map<string, [position: string | null, ids: string[], failure?: string]>();
  let failures = 0;
  for (const { reported, reader, failure: own } of watches) {
    const isOmitted = own !== undefined && (failures += 1) > READER_LIMITS.failuresMax;
    const failure = isOmitted ? 'onChange has failed' : own;
    const key = `${reported} ${failure ?? ''}`;
    if (!groups.has(key)) groups.set(key, failure ? [reported, [], failure] : [reported, []]);
    groups.get(key)?.[1].push(reader.id);
  }
  return [...groups.values()];
}
