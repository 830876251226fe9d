/** One configuration of the consensus benchmark. */
export interface Plan {
  readonly partitions: number;
  /** Number of proposals in flight, across all nodes. */
  readonly outstanding: number;
  readonly seconds: number;
  /** `none` keeps the log in memory, which shows the cost of durability. */
  readonly log: 'file' | 'none';
  readonly payloadBytes: number;
  readonly brokerUrl: string;
  readonly directory: string;
}

/** A command from the benchmark driver to a node process. */
export type NodeCommand =
  | { readonly do: 'lead' }
  | { readonly do: 'load'; readonly outstanding: number }
  | { readonly do: 'report' }
  /** Runs garbage collection and reports the bytes still in use. */
  | { readonly do: 'weigh' }
  /**
   * Writes to each partition as soon as this node leads it, and reports when the write succeeds.
   */
  | { readonly do: 'takeOver' }
  | { readonly do: 'quit' };

/** Reports that partition `recovered` accepted a write again at wall-clock time `at` (ms). */
export interface Recovered {
  readonly recovered: number;
  readonly at: number;
}

/** A node process's statistics, sent in reply to `report`. */
export interface NodeReport {
  readonly commits: number;
  /** A sample of commit latencies in microseconds. */
  readonly latencies: readonly number[];
  readonly leaders: number;
  readonly quiet: number;
  readonly rounds: number;
  readonly entriesPerRound: number;
  readonly writeMs: number;
  readonly framesSent: number;
  readonly framesReceived: number;
  readonly bytesSent: number;
  readonly cpuSeconds: number;
  readonly rssBytes: number;
  readonly heapBytes: number;
  readonly seconds: number;
  readonly unsettled: number;
}
