import type { FollowedMessage } from '../cqrs/batch-handler.js';
import { hasReached } from '../cqrs/checkpoint.js';
import type { MetadClient } from '../metad-client.js';
import type { ModelDefinition } from './model-definition.js';
import { furthestOf } from './positions.js';

/** Time for which a read model waits for a node to report the end of the log. */
const logEndWaitMsMax = 5_000;
const PROGRESS_TOKEN = 'progress';

interface OpenWatch extends AsyncIterable<FollowedMessage> {
  requestConfirmation(token: string): Promise<unknown> | null;
}

/** The erasures of whole namespaces in the log, up to the position `end`. */
export interface ErasureSearch {
  /** By namespace, the position of its last erasure in each partition that has one. */
  readonly erasures: ReadonlyMap<string, string>;
  readonly end: string;
}

/** Asks for a progress message that follows every write which has taken effect. The caller repeats a lost request. */
function requestConfirmation(watch: OpenWatch): boolean {
  const request = watch.requestConfirmation(PROGRESS_TOKEN);
  request?.catch(() => undefined);
  return request !== null;
}

/** Opens the watches of one feed of a read model. */
export class ModelLog {
  private open: OpenWatch | null = null;
  private isProgressWanted = false;

  constructor(
    private readonly client: Pick<MetadClient, 'watch'>,
    private readonly model: Pick<ModelDefinition, 'kinds'>,
  ) {}

  /** Streams the model's records, events and erasures. */
  async *watch(from: string, signal: AbortSignal): AsyncGenerator<FollowedMessage> {
    const kinds = [...this.model.kinds.keys()];
    const options = { from, signal, kinds, erasures: true, progress: true, snapshotBatches: true };
    const watch = (this.open = this.client.watch({}, options));
    for await (const message of watch) {
      if (this.isProgressWanted) this.requestProgress();
      yield message;
    }
  }

  /** Makes the node report the watch's position now, instead of within a few seconds. */
  requestProgress(): void {
    this.isProgressWanted = this.open === null || !requestConfirmation(this.open);
  }

  /** Returns the end of the log. With `isConfirmed`, it includes every write that has taken effect. */
  async readEnd(isConfirmed: boolean, signal: AbortSignal): Promise<string> {
    signal.throwIfAborted();
    const watch = this.client.watch({}, { progress: true });
    const close = (): void => watch.close();
    const timer = setTimeout(close, logEndWaitMsMax);
    signal.addEventListener('abort', close);
    try {
      for await (const message of watch) {
        if (message.event !== 'progress') continue;
        if (!isConfirmed || message.confirmed !== undefined) return message.position;
        requestConfirmation(watch);
      }
    } finally {
      clearTimeout(timer);
      signal.removeEventListener('abort', close);
    }
    signal.throwIfAborted();
    throw new Error(`no node reported the end of the log within ${logEndWaitMsMax} ms`);
  }

  /** Returns the position of the last erasure of the whole namespace in each partition, beginning with `first`. */
  async findNamespaceErasures(first: string, signal: AbortSignal): Promise<string> {
    const { erasures } = await this.searchErasures(signal);
    return [...erasures.values()].reduce(furthestOf, first);
  }

  /** Searches the log up to `end`, or else up to every write that has taken effect. */
  async searchErasures(signal: AbortSignal, end?: string): Promise<ErasureSearch> {
    const options = { from: 'base', kinds: [], erasures: true, progress: true, signal } as const;
    const watch = this.client.watch({}, options);
    const erasures = new Map<string, string>();
    for await (const message of watch) {
      if (message.event === 'progress' && message.confirmed !== undefined)
        return { erasures, end: end ?? message.position };
      if (message.event === 'restart') erasures.clear();
      if (message.event !== 'erasure') requestConfirmation(watch);
      else if (end === undefined || hasReached(end, message.position)) {
        const { namespace, position } = message;
        erasures.set(namespace, furthestOf(position, erasures.get(namespace) ?? null));
      }
    }
    signal.throwIfAborted();
    throw new Error('the client was closed during the search for erasures');
  }
}
