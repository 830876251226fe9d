import { parseJson } from '@metad/foundation';
import type { SourceOutcome, SourceRememberedCommand, SourceSettings } from '../source-types.js';

export const BRIEF_REJECTION_MESSAGE =
  'it was refused when it first came; the details are no longer kept';

interface StoredCommand {
  /** The command with its brief outcome. */
  readonly command: SourceRememberedCommand;
  /** The full outcome as JSON, and the size that release 0.1 estimated for it. */
  full: { readonly json: string; readonly bytes: number } | null;
}

/** The outcomes of recent commands. The newest are kept in full, and older ones in brief. */
export class CommandMemory {
  /** The log time of the last command that was forgotten. */
  horizon = 0;
  private readonly byId = new Map<string, StoredCommand>();
  /** Commands are numbered in log order, from `first` up to but excluding `next`. */
  private readonly byNumber = new Map<number, StoredCommand>();
  private first = 0;
  private firstFull = 0;
  private next = 0;
  private fullBytes = 0;

  find(commandId: string): SourceRememberedCommand | null {
    const stored = this.byId.get(commandId.toLowerCase());
    return stored === undefined ? null : expand(stored);
  }

  *list(): Generator<SourceRememberedCommand> {
    for (const stored of this.byNumber.values()) yield expand(stored);
  }

  /** Adds a command. Brief outcomes come only from a snapshot, where they precede all full ones. */
  add({ commandId, high, low, outcome }: SourceRememberedCommand, bytes: number): void {
    const command = { commandId: commandId.toLowerCase(), high, low, outcome: toBrief(outcome) };
    const stored = {
      command,
      full: outcome.brief ? null : { json: JSON.stringify(outcome), bytes },
    };
    this.byId.set(command.commandId, stored);
    this.byNumber.set(this.next, stored);
    this.next += 1;
    if (outcome.brief) this.firstFull = this.next;
    else this.fullBytes += bytes;
  }

  /** Forgets or shortens the oldest outcomes until the rest are within the limits. */
  evict(now: number, settings: SourceSettings): void {
    while (this.first < this.next) {
      const { commandId, outcome } = (this.byNumber.get(this.first) as StoredCommand).command;
      const isExpired = outcome.time + settings.deduplicationWindowMs <= now;
      if (!isExpired && this.next - this.first <= settings.commandsRememberedMax) break;
      if (this.firstFull === this.first) this.shortenOldest();
      this.byId.delete(commandId);
      this.byNumber.delete(this.first);
      this.first += 1;
      this.horizon = outcome.time;
    }
    const { outcomesInFullMax, outcomeBytesMax } = settings;
    while (this.next - this.firstFull > outcomesInFullMax || this.fullBytes > outcomeBytesMax) {
      this.shortenOldest();
    }
  }

  private shortenOldest(): void {
    const stored = this.byNumber.get(this.firstFull) as StoredCommand;
    this.fullBytes -= stored.full?.bytes ?? 0;
    stored.full = null;
    this.firstFull += 1;
  }
}

function expand({ command, full }: StoredCommand): SourceRememberedCommand {
  return full === null ? command : { ...command, outcome: parseJson(full.json) as SourceOutcome };
}

function toBrief(outcome: SourceOutcome): SourceOutcome {
  if (outcome.accepted) return { ...outcome, events: [], record: null, brief: true };
  const { code, rule } = outcome.rejection;
  const rejection = { code, rule, message: BRIEF_REJECTION_MESSAGE };
  return { ...outcome, rejection, record: null, brief: true };
}
