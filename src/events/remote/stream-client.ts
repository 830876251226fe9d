import { parseJson, type TransferWindow } from '@metad/foundation';
import { PositionCompacted } from '@metad/reads';
import type { ReplicaAccess } from '../replica-ports.js';
import { pageTimeoutMs } from './protocol.js';
import type { CompactedAnswer, EntryRequest, FirstStreamPage, StreamPage } from './protocol.js';

type PeerAccess = Pick<ReplicaAccess, 'self' | 'ask'>;

/** The size of a full page with the broker's default `max_payload`. */
const pageBytesUsual = 170 * 1024;

/**
 * Sends a request to a node and yields the lines of its answer. `window` limits the pages that are
 * requested ahead. Throws the `MetadError` of the request that failed.
 */
export async function* fetchLines(
  access: PeerAccess,
  window: TransferWindow,
  node: string,
  request: EntryRequest,
): AsyncGenerator<string, void> {
  const ask = <Page = StreamPage>(verb: string, body: object): Promise<Page> =>
    access.ask(node, verb, body, pageTimeoutMs);
  const first = await ask<FirstStreamPage>('open', { caller: access.self, request });
  const { stream, pagesInFlightMax } = first;
  let lastPage = stream === undefined ? 0 : Infinity;
  const fetchPage = async (page: number): Promise<StreamPage> => {
    try {
      const reply = await ask('next', { stream, page });
      if (reply.stream === undefined) lastPage = Math.min(lastPage, page);
      return reply;
    } catch (error) {
      if (page <= lastPage) throw error;
      // The page was requested ahead, and lies beyond the end. A rejection would shrink the window.
      return { text: '' };
    }
  };
  function* requests() {
    for (let page = 1; ; page += 1) yield { bytes: pageBytesUsual, send: () => fetchPage(page) };
  }
  let unfinishedLine = '';
  const linesOf = ({ text }: StreamPage): string[] => {
    const lines = text.split('\n');
    lines[0] = unfinishedLine + lines[0];
    unfinishedLine = lines.pop() ?? '';
    return lines;
  };
  try {
    yield* linesOf(first);
    if (stream === undefined) return;
    for await (const page of window.pipeline(requests(), pagesInFlightMax)) {
      yield* linesOf(page);
      if (page.stream === undefined) return;
    }
  } finally {
    // Ignore a failure to close the stream, because the stream expires anyway.
    if (lastPage === Infinity) ask('close', { stream }).catch(() => undefined);
  }
}

/** Parses a line of an answer. Throws `PositionCompacted` if the line reports that error. */
export function parseLine<Value>(line: string): Value {
  const value: unknown = parseJson(line);
  const { compacted } = (value ?? {}) as Partial<CompactedAnswer>;
  if (compacted === undefined) return value as Value;
  throw new PositionCompacted(compacted.partition, compacted.after, compacted.horizon);
}
