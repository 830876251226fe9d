import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import {
  ALL_NAMESPACES,
  formatReaderInstance,
  invalidFieldError,
  MetadError,
  READER_INSTANCE_PATTERN,
  requireValidName,
  type ReaderIdentity,
} from '@metad/contract';
import type { ClientCore } from '../client-core.js';
import { repeatWatchRequest } from './repeat-watch-request.js';
import { rejectsField } from './watch-wire.js';

/** A closing cache tries for this long to remove its registration. */
const unregisterMsMax = 3_000;

export interface ReaderOptions {
  /**
   * The name of the service, under which the cluster registers the cache. `waitForReaders` then waits
   * for the cache, and its reads fail once it is closed.
   */
  readonly reader?: string | undefined;
  /**
   * A name that stays the same when the process restarts, and that no other running cache with this
   * `reader` and kind has. The cache then replaces the registration of a killed predecessor without `maxStaleMs`.
   */
  readonly instance?: string | undefined;
}

/** A cache's side of the option `reader`. `NamedReaders` in the state machine states the rules. */
export class NamedReader {
  /** The cache must never again use a copy that is older than this position. */
  reported: string | undefined;
  /** The promises of `onChange` that have not settled. */
  private readonly calls = new Set<Promise<unknown>>();
  private isReporting = false;
  private unregistered: Promise<void> | null = null;

  private constructor(
    readonly identity: ReaderIdentity,
    private readonly core: ClientCore,
    private readonly namespace: string,
    private readonly kind: string,
  ) {}

  /** Returns undefined for a cache without a name. Throws INVALID_ARGUMENT. */
  static create(
    core: ClientCore,
    namespace: string,
    kind: string,
    { reader, instance, maxStaleMs }: ReaderOptions & Pick<ReaderIdentity, 'maxStaleMs'>,
  ): NamedReader | undefined {
    if (reader === undefined) return undefined;
    requireValidName('reader', reader);
    if (namespace === ALL_NAMESPACES)
      throw invalidFieldError('reader', `needs a single namespace, not ${ALL_NAMESPACES}`);
    if (instance !== undefined && !READER_INSTANCE_PATTERN.test(instance))
      throw invalidFieldError('instance', 'must be 1 to 64 letters, digits, dots, _ or -');
    const identity = {
      name: reader,
      id: randomBytes(12).toString('hex'),
      instance:
        instance ??
        (hostname()
          .replace(/[^\w.-]/g, '-')
          .slice(0, 64) ||
          'unknown'),
      ...(instance !== undefined && { replaces: true }),
      maxStaleMs,
    };
    return new NamedReader(identity, core, namespace, kind);
  }

  /** Makes later reports wait for the result of a call of `onChange`. */
  trackCall(result: unknown): void {
    if (result === undefined) return;
    const call = Promise.resolve(result);
    const end = (): void => void this.calls.delete(call);
    this.calls.add(call);
    call.then(end, end);
  }

  /** Sends the position of the readable copy, once the earlier calls of `onChange` have ended. */
  async report(position: string, send: (position: string) => void): Promise<void> {
    this.reported = position;
    if (this.isReporting) return;
    this.isReporting = true;
    for (let sent: string | null = null; sent !== this.reported;) {
      sent = this.reported;
      await Promise.allSettled(this.calls);
      send(sent);
    }
    this.isReporting = false;
  }

  warnOfNoRegistration(): void {
    this.warn(
      'READER_NOT_REGISTERED',
      'works without its name until the cluster has feature level 8',
    );
  }

  /** Call this method only when the cache no longer returns records. */
  unregister(): Promise<void> {
    const { core, namespace, kind, identity } = this;
    return (this.unregistered ??= repeatWatchRequest(core, namespace, kind, {
      timeoutMs: unregisterMsMax,
      build: () => ({ unregister: identity.id }),
      isDone: () => true,
    })
      .catch((error: Error) => {
        // A registration with a bound ends by itself, and a node before 0.8 has none.
        if (identity.maxStaleMs !== undefined) return;
        if (error instanceof MetadError && rejectsField(error, 'unregister')) return;
        const command = `metactl reader forget -n ${namespace} ${identity.name} ${formatReaderInstance(identity)}`;
        this.warn('READER_NOT_REMOVED', `may stay registered (${error.message}); run ${command}`);
      })
      .finally(() => core.namedCaches.delete(identity.id)));
  }

  private warn(code: string, problem: string): void {
    const message = `the reader ${this.identity.name} of ${this.kind} in ${this.namespace} ${problem}`;
    this.core.warnOnce({ code, message }, message);
  }
}
