/** A fault to inject into a running cluster. Nodes and brokers are numbered from 0. */
export type Fault =
  /** Kills nodes with SIGKILL and restarts them on the same data when the fault ends. */
  | { readonly kind: 'kill'; readonly nodes: readonly number[] }
  /**
   * Discards all writes that were not fsynced and kills all nodes. They restart in the order given
   * by `back`, at intervals of `apartMs`.
   */
  | { readonly kind: 'power-loss'; readonly back: readonly number[]; readonly apartMs: number }
  /** Suspends nodes with SIGSTOP and resumes them when the fault ends. */
  | { readonly kind: 'pause'; readonly nodes: readonly number[] }
  | { readonly kind: 'restart-broker'; readonly broker: number }
  /** Disrupts the routes between the brokers in `side` and the other brokers. */
  | { readonly kind: 'split'; readonly manner: LinkFaultMode; readonly side: readonly number[] }
  /** Pins the voters of all partitions to these nodes until the fault ends. */
  | { readonly kind: 'move-votes'; readonly voters: readonly number[] }
  | { readonly kind: 'restart-database' }
  | { readonly kind: 'fill-disk' }
  | { readonly kind: 'step-clock'; readonly node: number; readonly offsetMs: number };

export type FaultKind = Fault['kind'];

/**
 * The way in which a network link fails. TCP never drops bytes in the middle of a stream, so packet
 * loss appears as a stalled, delayed or broken connection.
 */
export type LinkFaultMode =
  /** Data is held back and delivered when the fault ends. */
  | 'stall'
  /** Only data sent towards the brokers in `side` is held back. */
  | 'one-way'
  | 'delay'
  /** Existing connections are closed and new ones are rejected. */
  | 'reset'
  /** Connections are closed periodically. */
  | 'flaky';

export const LINK_FAULT_MODES: readonly LinkFaultMode[] = [
  'stall',
  'one-way',
  'delay',
  'reset',
  'flaky',
];

export interface PlannedFault {
  /** Start time of the fault, in milliseconds from the start of the run. */
  readonly at: number;
  readonly lasts: number;
  readonly fault: Fault;
}

export function describeFault({ at, lasts, fault }: PlannedFault): string {
  const { kind, ...details } = fault;
  const more = Object.entries(details).map(([name, value]) => `${name}=${String(value)}`);
  return [`+${(at / 1000).toFixed(1)}s`, kind, ...more, `for ${(lasts / 1000).toFixed(1)}s`].join(
    ' ',
  );
}
