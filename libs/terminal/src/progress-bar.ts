import { formatDuration, escapeControlCharacters } from '@metad/foundation';

const barCells = 24;
const drawMs = 100;
const sayMs = 5_000;

/**
 * Progress indicator for long operations. It redraws one line on a terminal, and otherwise prints a
 * line periodically.
 */
export class ProgressBar {
  private readonly startedAt = performance.now();
  private readonly isTerminal: boolean;
  private saidAt: number;
  /** The work that preceded this bar, and is no part of its rate. */
  private doneBefore = 0;
  private latest: {
    done: number;
    total: number;
    note: string;
    remainingMs: number | null | undefined;
  } | null = null;

  constructor(
    private readonly title: string,
    private readonly unit: string,
    private readonly err: NodeJS.WriteStream = process.stderr,
  ) {
    this.isTerminal = err.isTTY === true;
    this.saidAt = this.isTerminal ? -Infinity : this.startedAt;
  }

  /**
   * `total` is Infinity if it is unknown. `remainingMs` replaces the estimate from the average
   * rate, which is wrong if `total` grows. It is null if the remaining time cannot be estimated.
   */
  update(done: number, total: number, note = '', remainingMs?: number | null): void {
    const now = performance.now();
    this.latest = { done, total, note, remainingMs };
    if (now - this.saidAt < (this.isTerminal ? drawMs : sayMs)) return;
    this.saidAt = now;
    this.draw();
  }

  /** Excludes the work that was done before this bar began from the rate and the remaining time. */
  beginAt(done: number): void {
    this.doneBefore = done;
  }

  private text(): string {
    if (this.latest === null) return '';
    const { done, total, note, remainingMs } = this.latest;
    if (total === Infinity) return `${this.title} ${done} ${this.unit} ${note}`;
    const share = total === 0 ? 0 : Math.min(1, done / total);
    const filled = Math.floor(share * barCells);
    const bar = this.isTerminal ? `${'█'.repeat(filled)}${'░'.repeat(barCells - filled)} ` : '';
    // A job can begin again.
    const before = done < this.doneBefore ? 0 : this.doneBefore;
    const elapsedMs = performance.now() - this.startedAt;
    const pace = formatRateAndEta(done - before, total - before, elapsedMs, remainingMs);
    const percent = `${Math.floor(share * 100)}%`;
    return `${this.title} ${bar}${percent} ${done}/${total} ${this.unit}, ${pace} ${note}`;
  }

  /** Prints a line that stays visible above the progress line. */
  printLine(text: string): void {
    this.err.write(`${this.isTerminal ? '\r\u001b[K' : ''}${escapeControlCharacters(text)}\n`);
    if (this.isTerminal) this.draw();
  }

  /** Ends the progress line, so that later output starts on a new line. */
  end(): void {
    if (!this.isTerminal || this.latest === null) return;
    this.draw();
    this.err.write('\n');
  }

  /** Removes the progress line, for an operation whose last count is not its result. */
  erase(): void {
    if (this.isTerminal && this.latest !== null) this.err.write('\r\u001b[K');
  }

  private draw(): void {
    const text = escapeControlCharacters(this.text()).trimEnd();
    // Return to the first column, and erase the remainder of a longer previous line.
    if (this.isTerminal) this.err.write(`\r${text.slice(0, (this.err.columns || 80) - 1)}\u001b[K`);
    else this.err.write(`${text}\n`);
  }
}

/** Formats the rate and the remaining time, such as `1,234/s, 12 s left`. */
export function formatRateAndEta(
  done: number,
  total: number,
  elapsedMs: number,
  remainingMs?: number | null,
): string {
  if (done === 0 || elapsedMs <= 0) return 'starting';
  const rate = done / (elapsedMs / 1_000);
  if (remainingMs === null) return `${formatRate(rate)}/s`;
  const leftMs = remainingMs ?? (Math.max(0, total - done) / rate) * 1_000;
  return `${formatRate(rate)}/s, ${formatDuration(leftMs)} left`;
}

export function formatRate(rate: number): string {
  return rate >= 100 ? Math.round(rate).toLocaleString('en-US') : rate.toFixed(1);
}
