/**
 * Decides whether a history of transactions is strictly serializable, with the dependency graph of
 * Adya ("Weak Consistency", 1999). A single command or lookup is a transaction on one key.
 *
 * Every write stores the id of its transaction, so a read identifies the write that it saw. The
 * store reports in which order the writes of each key were installed, which also settles unknown
 * outcomes. That report need not be trusted: if the graph has no cycle, any topological order of it
 * is a serial execution that explains every reply and respects real time.
 */
export interface ObservedTransaction {
  readonly id: string;
  readonly outcome: 'committed' | 'aborted' | 'unknown';
  /** The writes that the transaction returned or had as preconditions, before its own writes. */
  readonly reads: readonly ObservedRead[];
  readonly writes: readonly string[];
  /** Times in milliseconds, on a monotonic clock shared by all clients. */
  readonly calledAt: number;
  /** Ignored if the outcome is unknown, because such a transaction may take effect later. */
  readonly returnedAt: number;
}

export interface ObservedRead {
  readonly key: string;
  readonly writer: string;
}

/** The ids of the transactions that wrote each key, oldest first. */
export type WriteOrder = ReadonlyMap<string, readonly string[]>;

/** A transaction's id, or a point in time. */
type Vertex = string | number;

interface Dependency {
  readonly from: Vertex;
  readonly to: Vertex;
  readonly reason: string;
}

/** Returns the anomalies of a history, or nothing if the history is strictly serializable. */
export function checkStrictlySerializable(
  history: readonly ObservedTransaction[],
  order: WriteOrder,
): string[] {
  const installed = new Map<string, string[]>();
  for (const [key, writers] of order) for (const id of writers) append(installed, id, key);
  const committed = history.filter(
    ({ id, outcome }) => outcome === 'committed' || installed.has(id),
  );
  const anomalies = [...checkWrites(committed, installed), ...checkReads(committed, installed)];
  if (anomalies.length > 0) return anomalies;
  const cycle = findCycle([...dataDependencies(committed, order), ...timeDependencies(committed)]);
  return cycle.length === 0 ? [] : [formatCycle(cycle)];
}

/** The keys that each transaction has written according to the store. */
type InstalledKeys = ReadonlyMap<string, readonly string[]>;

function* checkWrites(
  committed: readonly ObservedTransaction[],
  installed: InstalledKeys,
): Generator<string> {
  const ids = new Set(committed.map(({ id }) => id));
  for (const id of installed.keys())
    if (!ids.has(id)) yield `${id} was never sent, but has written`;
  for (const { id, outcome, writes } of committed) {
    const actual = [...(installed.get(id) ?? [])].sort().join();
    const expected = outcome === 'aborted' ? '' : [...writes].sort().join();
    if (actual !== expected) yield `${id} (${outcome}) wrote [${actual}] instead of [${expected}]`;
  }
}

function* checkReads(
  committed: readonly ObservedTransaction[],
  installed: InstalledKeys,
): Generator<string> {
  for (const { id, reads } of committed) {
    for (const { key, writer } of reads) {
      if (installed.get(writer)?.includes(key)) continue;
      yield `${id} read an uncommitted write of ${key} by ${writer}`;
    }
  }
}

function* dataDependencies(
  committed: readonly ObservedTransaction[],
  order: WriteOrder,
): Generator<Dependency> {
  const nextWriters = new Map<string, string>();
  for (const [key, writers] of order) {
    for (const [at, from] of writers.entries()) {
      const to = writers[at + 1];
      if (to === undefined) break;
      nextWriters.set(`${key} ${from}`, to);
      yield { from, to, reason: `wrote ${key} before` };
    }
  }
  for (const { id, reads } of committed) {
    for (const { key, writer } of reads) {
      yield { from: writer, to: id, reason: `wrote the value of ${key} that was read by` };
      const to = nextWriters.get(`${key} ${writer}`);
      if (to !== undefined && to !== id)
        yield { from: id, to, reason: `did not see the write of ${key} by` };
    }
  }
}

/**
 * Orders each transaction before those that were called after its reply. The edges lead through a
 * chain of points in time, so that their number is linear in the length of the history.
 */
function* timeDependencies(committed: readonly ObservedTransaction[]): Generator<Dependency> {
  const calls = committed.map(({ id, calledAt }) => ({ id, time: calledAt, isCall: true }));
  const returns = committed
    .filter(({ outcome }) => outcome === 'committed')
    .map(({ id, returnedAt }) => ({ id, time: returnedAt, isCall: false }));
  // The sort is stable, so a call and a reply at the same time count as concurrent.
  const events = [...calls, ...returns].sort((a, b) => a.time - b.time);
  const reason = 'returned before the call of';
  for (const [point, { id, isCall }] of events.entries()) {
    yield { from: point, to: point + 1, reason };
    yield isCall ? { from: point, to: id, reason } : { from: id, to: point, reason };
  }
}

/** Returns the edges of a cycle, if any. The depth-first search is too deep for recursion. */
function findCycle(edges: readonly Dependency[]): Dependency[] {
  const unexplored = new Map<Vertex, Dependency[]>();
  for (const edge of edges) append(unexplored, edge.from, edge);
  for (const root of unexplored.keys()) {
    const path: Dependency[] = [];
    const depths = new Map<Vertex, number>([[root, 0]]);
    while (depths.size > 0) {
      const vertex = path.at(-1)?.to ?? root;
      const edge = unexplored.get(vertex)?.pop();
      if (edge === undefined) {
        depths.delete(vertex);
        path.pop();
        continue;
      }
      path.push(edge);
      if (depths.has(edge.to)) return path.slice(depths.get(edge.to));
      depths.set(edge.to, path.length);
    }
  }
  return [];
}

function formatCycle(cycle: readonly Dependency[]): string {
  const edges = cycle.filter(({ from }) => typeof from === 'string');
  const lines = edges.map(
    ({ from, reason }, at) => `    ${from} ${reason} ${edges[(at + 1) % edges.length]?.from}`,
  );
  return ['the transactions are not strictly serializable:', ...lines].join('\n');
}

function append<Key, Item>(lists: Map<Key, Item[]>, key: Key, item: Item): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}
