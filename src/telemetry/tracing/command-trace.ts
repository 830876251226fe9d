/** The recorded timestamps and result of one traced command. */
export type CommandTimings = Readonly<
  Omit<CommandTrace, 'proposed' | 'committed' | 'applied' | 'end'>
>;

/**
 * Traces one command on this node. It only records timestamps, which keeps the command path cheap.
 * The spans are built from them when the command ends.
 */
export class CommandTrace {
  /**
   * The time at which the command arrived. All timestamps of a trace are `performance.now()`
   * values; 0 means that the step has not happened yet.
   */
  readonly receivedAt = performance.now();
  proposedAt = 0;
  committedAt = 0;
  appliedAt = 0;
  endedAt = 0;
  commandId: string | null = null;
  command = '';
  partition = 0;
  index = 0;
  /** The text of the error reply, or null if the command succeeded. */
  error: string | null = null;

  constructor(
    readonly traceparent: string,
    private readonly onEnd: (moments: CommandTimings) => void,
  ) {}

  /** Records that the command passed validation and that this node, as leader, is proposing it. */
  proposed(command: string, commandId: string, partition: number): void {
    this.proposedAt = performance.now();
    this.command = command;
    this.commandId = commandId;
    this.partition = partition;
  }

  /** Records that the command was committed and is about to be applied on this node. */
  committed(index: number): void {
    this.committedAt = performance.now();
    this.index = index;
  }

  applied(): void {
    this.appliedAt = performance.now();
  }

  end(error: string | null): void {
    this.endedAt = performance.now();
    this.error = error;
    this.onEnd(this);
  }
}
