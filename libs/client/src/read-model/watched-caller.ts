import type { HandlerCalls } from '../cqrs/handler-calls.js';
import { ModelCaller } from './model-caller.js';

/** Passes the calls of a read model through the `HandlerCalls` of one feed. */
export class WatchedCaller extends ModelCaller {
  constructor(
    private readonly calls: HandlerCalls,
    ...rest: ConstructorParameters<typeof ModelCaller>
  ) {
    super(...rest);
  }

  override call(...args: Parameters<ModelCaller['call']>): Promise<void> | void {
    return this.calls.run(
      () => super.call(...args),
      (cause) => this.failure(args[0], cause),
    );
  }
}
