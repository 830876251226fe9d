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
