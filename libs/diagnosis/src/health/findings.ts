import type { AdminReply } from '@metad/contract';

/** A fault fails `metactl check health`. A warning does so only with `--strict`. */
export interface Findings {
  readonly faults: readonly string[];
  readonly warnings: readonly string[];
}

/** Sends administrative requests, from `metactl` or from a node. */
export interface AdminRequester {
  /** True if the findings are shown to the role `reader`, which may not see private details. */
  readonly isForReaders?: boolean;
  admin<Noun extends string, Verb extends string>(
    node: string,
    noun: Noun,
    verb: Verb,
  ): Promise<AdminReply<`${Noun}.${Verb}`>>;
}

export const mergeFindings = (...all: readonly Findings[]): Findings => ({
  faults: all.flatMap(({ faults }) => faults),
  warnings: all.flatMap(({ warnings }) => warnings),
});
