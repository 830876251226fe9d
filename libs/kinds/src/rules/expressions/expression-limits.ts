/** The limits on expressions. These limits are replicated rules. */
export const EXPRESSION_LIMITS = {
  /** Length of all expressions of a kind, which every partition parses. */
  allCharsMax: 16_384,
  bracketDepthMax: 24,
  /** Depth of the syntax tree. No result may depend on the size of a replica's stack. */
  depthMax: 64,
  /** Nodes of the syntax tree, with macros expanded. */
  nodesMax: 512,
  /** Nesting of a result, which a put must be able to send back. */
  resultDepthMax: 31,
  recordWorkMax: 10_000,
  entryWorkMax: 100_000,
} as const;

/** The limits of checks. Their work is counted apart from that of computed fields. */
export const CHECK_LIMITS = {
  /** Checks of a kind at all depths. */
  allChecksMax: 512,
  allCharsMax: 65_536,
  recordWorkMax: 250_000,
  /**
   * One write has up to three budgets, and must never exceed this limit alone: for the checks with
   * `oldSelf`, for the other checks, and for those of a pending declaration. The conditions on its
   * references get what is left, up to a fourth budget.
   */
  entryWorkMax: 750_000,
} as const;
