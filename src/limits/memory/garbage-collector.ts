import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { memoizeFactory } from '@metad/foundation';

type Collect = (options?: { type: 'minor' }) => void;

/** Returns V8's garbage collection function, which exists only after setting `--expose-gc`. */
const collectFunction = memoizeFactory((): Collect => {
  setFlagsFromString('--expose-gc');
  return runInNewContext('gc') as Collect;
});

/**
 * Before Node 24, `--optimize-for-size` also sets `--max-semi-space-size` to 1 MiB. That limit cannot
 * be raised while the flag is on, and it stays when the flag is turned off. It does not affect the
 * main thread, but it overrides the `resourceLimits` of every worker thread that starts later.
 */
const smallHeapLimitsWorkers = Number.parseInt(process.versions.node) < 24;

/** The limit with which the process was started. The value 0 stands for none. */
const initialSemiSpaceFlag =
  [...(process.env['NODE_OPTIONS']?.split(' ') ?? []), ...process.execArgv].findLast((flag) =>
    /^--max[-_]semi[-_]space[-_]size=\d+$/.test(flag),
  ) ?? '--max-semi-space-size=0';

/** Controls V8's garbage collector. */
export class GarbageCollector {
  /** `mayStartWorkers` says that the process can start a worker thread while it is idle. */
  constructor(private readonly options: { readonly mayStartWorkers?: boolean } = {}) {}

  /** Runs a full collection, which blocks the process. */
  collectAll(): void {
    collectFunction()();
  }

  collectYoungGeneration(): void {
    collectFunction()({ type: 'minor' });
  }

  /**
   * Sets whether V8 prefers a small heap to throughput. Does nothing if that could slow down a worker
   * thread. V8 then shrinks the heap by itself, 100 seconds after its last full collection.
   */
  preferSmallHeap(isPreferred: boolean): void {
    if (smallHeapLimitsWorkers && this.options.mayStartWorkers === true) return;
    setFlagsFromString(
      isPreferred ? '--optimize-for-size' : `--no-optimize-for-size ${initialSemiSpaceFlag}`,
    );
  }
}
