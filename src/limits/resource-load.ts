import type { Clock } from '@metad/foundation';
import { SenderLoad, type Resource } from './sender-load.js';

/** This many namespaces get their own label in a metric. The rest share `OTHER_NAMESPACES`. */
export const labelledNamespacesMax = 50;
export const OTHER_NAMESPACES = '_other';
/** The states of idle senders are discarded once there are this many states. */
const sendersMin = 1_000;

/**
 * Returns the label under which `counters` counts a namespace. A namespace never moves out of
 * `OTHER_NAMESPACES`, because that Prometheus counter would then decrease.
 */
export function counterLabel(counters: ReadonlyMap<string, unknown>, namespace: string): string {
  const isLabelled = counters.has(namespace) || counters.size < labelledNamespacesMax;
  return isLabelled ? namespace : OTHER_NAMESPACES;
}

/** The load on one resource: the state of each sender, and the counts of refusals. */
export class ResourceLoad implements Resource {
  /** The refusals since startup, by namespace and limit. */
  readonly refusals = new Map<string, Map<string, number>>();
  private readonly senders = new Map<string, SenderLoad>();
  private sendersMax = sendersMin;

  constructor(
    readonly name: string,
    private readonly clock: Pick<Clock, 'monotonic'>,
    readonly cost = 1,
  ) {}

  /** Returns a sender's state. The caller must not keep it, because an idle one may be replaced. */
  of(sender: string): SenderLoad {
    let load = this.senders.get(sender);
    if (load === undefined) {
      if (this.senders.size >= this.sendersMax) this.forgetIdleSenders();
      this.senders.set(sender, (load = new SenderLoad(this, this.clock)));
    }
    return load;
  }

  countRefusal(namespace: string, limit: string): void {
    const { refusals } = this;
    const label = counterLabel(refusals, namespace);
    const byLimit = refusals.get(label) ?? new Map<string, number>();
    refusals.set(label, byLimit.set(limit, (byLimit.get(limit) ?? 0) + 1));
  }

  private forgetIdleSenders(): void {
    const now = this.clock.monotonic();
    for (const [sender, load] of this.senders) if (load.isIdle(now)) this.senders.delete(sender);
    this.sendersMax = Math.max(sendersMin, this.senders.size * 2);
  }
}
