/** The limits of declared commands. These limits are replicated rules. */
export const COMMAND_LIMITS = {
  /** Declared commands of a kind, including the retired ones. */
  commandsMax: 64,
  /** Entries of one command's `formerEvents`. */
  formerEventsMax: 16,
  /** Entries of one command's `set`. */
  assignmentsMax: 64,
  /** Length of the expressions in all commands of a kind. */
  allCharsMax: 65_536,
  /** Size of one command's input as JSON, with its defaults. The history keeps the input with the change. */
  inputBytesMax: 4_096,
  /** Work of one command's `require` and `set`. It is counted apart from checks and computed fields. */
  recordWorkMax: 50_000,
  entryWorkMax: 250_000,
} as const;
