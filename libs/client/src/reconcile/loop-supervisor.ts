import { ALL_NAMESPACES } from '@metad/contract';
import type { Leadership } from '../coordination/election.js';
import { Outage } from '../watch/outage.js';
import { OutageMonitor } from '../watch/outage-monitor.js';
import { createWatchTransport } from '../watch/watch-wire.js';
import { ReconcileLoop, type ReconcilerDefinition } from './reconcile-loop.js';
import type { ReconcilerDependencies } from './reconciler-dependencies.js';

const probeIntervalMs = 3_000;

/**
 * Runs the loops of one period of leadership. A reconciler without `over` has only one.
 *
 * A cache of all namespaces cannot load while a partition is unavailable. The supervisor then replaces the
 * loop by one whose caches omit that partition, and replaces it again when the partition returns. A loop
 * whose caches are connected already has every record, so it is kept when a further partition fails.
 */
export class LoopSupervisor {
  /** The loop that starts calls. A replaced loop only waits for the calls that it has aborted. */
  loop: ReconcileLoop;
  private readonly runs = new Set<Promise<void>>();
  private fail: (reason: unknown) => void = () => {};

  constructor(
    private readonly context: ReconcilerDependencies,
    private readonly definition: ReconcilerDefinition,
    private readonly leadership: Leadership,
  ) {
    this.loop = new ReconcileLoop(context, definition, leadership, Outage.NONE);
  }

  /** Works until the leadership ends or a cache fails, waits for the running calls, and throws the reason. */
  async run(): Promise<void> {
    const monitoring = new AbortController();
    try {
      await new Promise<never>((_resolve, reject) => {
        this.fail = reject;
        this.start(this.loop);
        if (this.definition.options.over !== undefined)
          this.createMonitor().run(monitoring.signal).catch(this.definition.report);
      });
    } finally {
      monitoring.abort();
      await Promise.all(this.runs);
    }
  }

  private start(loop: ReconcileLoop): void {
    this.loop = loop;
    const run: Promise<void> = loop.run().catch((reason: unknown) => {
      this.runs.delete(run);
      if (loop === this.loop) this.fail(reason);
    });
    this.runs.add(run);
  }

  private createMonitor(): OutageMonitor {
    const { core } = this.context;
    const transport = createWatchTransport(core, ALL_NAMESPACES, {
      kind: this.definition.kind.name,
    });
    return new OutageMonitor({
      clock: core.clock.forWatches ?? core.clock,
      intervalMs: probeIntervalMs,
      send: (request) => transport.open(request),
      isLive: () => this.loop.areCachesLive,
      onProbed: (outage, before) => this.adaptTo(outage, before),
    });
  }

  private adaptTo(outage: Outage, before: Outage): void {
    const { context, definition, leadership, loop } = this;
    if (loop.isStopped) return;
    const { omitted } = loop;
    if (loop.areCachesConnected ? outage.covers(omitted) : outage.equals(omitted))
      loop.setOutage(outage);
    else {
      loop.stop(
        new Error(
          'the reconciler reloads its caches, because the available partitions have changed',
        ),
      );
      this.start(new ReconcileLoop(context, definition, leadership, outage));
    }
    if (!before.covers(outage))
      definition.report(outage.toError('the namespaces with records there are not reconciled'));
  }
}
