import type { HandlerCalls } from '../cqrs/handler-calls.js';
import { ModelCaller, type RecordMessage } from './model-caller.js';
import type { CallTimeout } from './parking/call-timeout.js';
import type { Tables } from './tables/index.js';

/** Passes the calls of a read model through the `HandlerCalls` of one feed, and through its timeout. */
export class WatchedCaller extends ModelCaller {
  constructor(
    private readonly calls: HandlerCalls,
    private readonly timeout: CallTimeout | null,
    ...rest: ConstructorParameters<typeof ModelCaller>
  ) {
    super(...rest);
  }

  get isAbandoned(): boolean {
    return this.calls.isAbandoned;
  }

  override call(message: RecordMessage, tables: Tables, isReplay: boolean): Promise<void> | void {
    // An erasure cannot be parked, so a timeout would only keep a large one from ever ending.
    const timeout = message.event === 'erasure' ? null : this.timeout;
    const call = (own: Tables): Promise<void> | void => super.call(message, own, isReplay);
    return this.calls.run(
      () => (timeout === null ? call(tables) : timeout.run(call)),
      (cause) => this.failure(message, cause),
    );
  }
}
