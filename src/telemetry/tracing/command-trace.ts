/** What became of one command that is traced. */
export type CommandMoments = Readonly<
  Omit<CommandTrace, 'proposed' | 'committed' | 'applied' | 'end'>
>;

/**
 * Follows one command through this node. Only notes moments, so that the way of a command costs
 * some assignments; spans are made of them when it is over.
 */
export class CommandTrace {
  /** On the `performance.now()` clock, like all moments here; 0 before they come. */
  readonly receivedAt = performance.now();
  proposedAt = 0;
  committedAt = 0;
  appliedAt = 0;
  endedAt = 0;
  commandId: string | null = null;
  command = '';
  partition = 0;
  index = 0;
  /** Text of an error reply, or null. */
  error: string | null = null;

  constructor(
    readonly traceparent: string,
    private readonly onEnd: (moments: CommandMoments) => void,
  ) {}

  /** It is valid and this node leads its partition: it goes to the log. */
  proposed(command: string, commandId: string, partition: number): void {
    this.proposedAt = performance.now();
    this.command = command;
    this.commandId = commandId;
    this.partition = partition;
  }

  /** A majority has it; it is about to be applied here. */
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
