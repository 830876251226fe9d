import { waitOrAbort } from '../call/abort.js';
import { extendOptions } from '../copy.js';
import type { Fenced } from '../transaction/transaction-types.js';
import { checkArgument, checkOptions, checks, ttlMsDefault } from './check-options.js';
import { readHolder, type Leader } from './claim.js';
import { Contender } from './contender.js';
import type { CoordinationContext } from './context.js';
import { abortError, isTransient } from './errors.js';
import { lockKeyOf, type TryLockOptions } from './lock.js';
import { LockWatch, recheckMs } from './lock-watch.js';
import { clientClosedError } from './open-handles.js';

export interface ElectionOptions extends TryLockOptions {
  /**
   * Called with an error that the handler throws, or that keeps the candidate from competing. By
   * default, the client passes the error to `process.emitWarning`.
   */
  readonly onError?: ((error: Error) => void) | undefined;
}

/** One period of leadership. */
export interface Leadership {
  /** A number that is higher than the fence of every earlier leader. */
  readonly fence: number;
  /** Aborts when the leader must stop, before the cluster can elect another leader. */
  readonly signal: AbortSignal;
}

export type ElectionHandler = (leadership: Leadership) => unknown;

/** A candidate in an election. */
export interface Election {
  /** True from the call of the handler until the handler's signal aborts. */
  readonly isLeader: boolean;
  /**
   * Withdraws the candidate: aborts the handler's signal, waits for the handler to end, and gives
   * up the leadership. Waits for at most `closeTimeoutMs`, and not at all if the handler calls it.
   */
  close(): Promise<void>;
}

export interface ObserveLeaderOptions {
  /** Ends the iteration without an error. */
  readonly signal?: AbortSignal | undefined;
}

export function elect(
  context: CoordinationContext,
  name: string,
  options: ElectionOptions,
  handler: (leadership: Leadership & Fenced) => unknown,
): Election {
  const { ttlMs, owner, onError } = checks;
  checkArgument('elect', 'name', name, checks.lockName);
  checkOptions('elect', options, { ttlMs, owner, onError });
  checkArgument('elect', 'handler', handler, checks.handler);
  const { handles } = context.core;
  const stop = (reason: Error): Promise<void> => contender.stop(reason).then(forget);
  const forget = handles.add(() => stop(clientClosedError()));
  const election: Election = {
    get isLeader() {
      return contender.lease !== null;
    },
    close: () => handles.waitForClose(election, stop(abortError(`election ${name} is closed`))),
  };
  const contender: Contender = new Contender(
    context,
    lockKeyOf(name),
    extendOptions(options, {
      owner: options.owner,
      ttlMs: options.ttlMs ?? ttlMsDefault,
      subject: `election ${name}`,
      handle: election,
    }),
    ({ fence, held, signal }) => handler({ fence, held, signal }),
  );
  return election;
}

export async function readLeader(
  context: CoordinationContext,
  name: string,
): Promise<Leader | null> {
  checkArgument('leader', 'name', name, checks.lockName);
  return readHolder(context, lockKeyOf(name));
}

/**
 * Yields the current leader, and then each different leader. Every value comes from a linearizable
 * read, so a lagging watch cannot bring back an earlier leader.
 */
export async function* observeLeader(
  context: CoordinationContext,
  name: string,
  options: ObserveLeaderOptions,
): AsyncGenerator<Leader | null, void, void> {
  checkArgument('observeLeader', 'name', name, checks.lockName);
  checkOptions('observeLeader', options, { signal: checks.signal });
  const { core } = context;
  if (options.signal?.aborted === true || core.handles.isClosing) return;
  const watch = new LockWatch(context, lockKeyOf(name));
  const ending = new AbortController();
  const { signal } = ending;
  const end = (): void => {
    ending.abort();
    watch.close();
  };
  const forget = core.onClose(end);
  options.signal?.addEventListener('abort', end, { once: true });
  try {
    let last: Leader | null | undefined;
    for (;;) {
      const seen = watch.changes;
      const leader = await watch.readHolder(signal).catch((error: unknown) => {
        if (!isTransient(error)) throw error;
        return undefined;
      });
      if (leader === undefined) {
        await waitOrAbort(core.clock, recheckMs, signal);
        continue;
      }
      if (last === undefined || leader?.fence !== last?.fence) yield leader && { ...leader };
      last = leader;
      await watch.until(() => watch.changes > seen, signal);
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    options.signal?.removeEventListener('abort', end);
    forget();
    watch.close();
  }
}
