export const SLOWNESS_CAUSES = ['disk', 'eventLoop', 'network'] as const;

/** Why a node is slow. The figures are those of the latest comparison that found it slow. */
export interface Slowness {
  readonly cause: (typeof SLOWNESS_CAUSES)[number];
  readonly delayMs: number;
  /** The delay of the fastest majority without this node. */
  readonly peerDelayMs: number;
}
