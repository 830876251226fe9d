import { PositionCompacted } from '../event-source.js';
import type { ReplicaAccess } from '../replica-ports.js';
import { pageTimeoutMs } from './protocol.js';
import type { CompactedAnswer, EntryRequest, StreamPage } from './protocol.js';

type PeerAccess = Pick<ReplicaAccess, 'self' | 'ask'>;

/**
 * Sends a request to a node and yields the lines of its answer, fetching one page at a time.
 * Throws the `MetadError` of the request that failed.
 */
export async function* fetchLines(
  access: PeerAccess,
  node: string,
  request: EntryRequest,
): AsyncGenerator<string, void> {
  const ask = (verb: string, body: object): Promise<StreamPage> =>
    access.ask(node, verb, body, pageTimeoutMs);
  let page = await ask('open', { caller: access.self, request });
  try {
    let unfinishedLine = '';
    for (let number = 1; ; number += 1) {
      const lines = page.text.split('\n');
      lines[0] = unfinishedLine + lines[0];
      unfinishedLine = lines.pop() ?? '';
      yield* lines;
      if (page.stream === undefined) return;
      page = await ask('next', { stream: page.stream, page: number });
    }
  } finally {
    // Ignore a failure to close the stream, because the stream expires anyway.
    if (page.stream !== undefined) ask('close', { stream: page.stream }).catch(() => undefined);
  }
}

/** Parses a line of an answer. Throws `PositionCompacted` if the line reports that error. */
export function parseLine<Value>(line: string): Value {
  const value: unknown = JSON.parse(line);
  const { compacted } = (value ?? {}) as Partial<CompactedAnswer>;
  if (compacted === undefined) return value as Value;
  throw new PositionCompacted(compacted.partition, compacted.after, compacted.horizon);
}
