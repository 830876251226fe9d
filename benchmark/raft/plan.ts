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
  | { readonly do: 'quit' };

/** A node process's statistics since its previous report. */
export interface NodeReport {
  readonly commits: number;
  readonly framesSent: number;
  readonly cpuSeconds: number;
  readonly seconds: number;
}
