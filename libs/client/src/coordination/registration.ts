import { MetadError } from '@metad/contract';
import { isObject } from '@metad/foundation';
import { waitOrAbort } from '../call/abort.js';
import { PART_OF_RENEWAL, UNORDERED } from '../call/call.js';
import { copyOptions } from '../copy.js';
import {
  checkOptions,
  checks,
  id,
  integer,
  optional,
  text,
  ttlMsDefault,
} from './check-options.js';
import { releaseTimeoutMsMax } from './claim.js';
import type { CoordinationContext } from './context.js';
import { abortError, isTransient, reportError } from './errors.js';
import { renewalsPerTtl } from './lease-renewer.js';
import { clientClosedError } from './open-handles.js';

const textBytesMax = 1_024;
/** Minimum time that a request of a renewal may take, however short the time to live is. */
const renewalTimeoutMsMin = 1_000;

export interface RegistrationOptions {
  readonly service: string;
  readonly instanceId: string;
  readonly address: string;
  readonly port: number;
  /** Time after which the instance of a failed process is removed. Default 15,000. */
  readonly ttlMs?: number | undefined;
  readonly zone?: string | undefined;
  readonly tags?: readonly string[] | undefined;
  readonly metadata?: Readonly<Record<string, string>> | undefined;
  /**
   * Called with an error that keeps the instance from staying registered, except while the cluster
   * is unavailable. By default, the client passes the error to `process.emitWarning`.
   */
  readonly onError?: ((error: Error) => void) | undefined;
}

/** A service instance that the client keeps registered. */
export interface Registration {
  /**
   * Deregisters the instance. Can be called repeatedly, and never rejects. If the cluster cannot be
   * reached within 5 seconds, the instance is left to expire.
   */
  close(): Promise<void>;
}

export async function register(
  context: CoordinationContext,
  options: RegistrationOptions,
): Promise<Registration> {
  checkOptions('register', options, {
    service: id(),
    instanceId: id(),
    address: text(textBytesMax),
    port: integer(1, 65_535),
    ttlMs: checks.ttlMs,
    zone: optional(text(textBytesMax)),
    tags: optional((value) => (Array.isArray(value) ? null : 'must be an array of strings')),
    metadata: optional((value) => (isObject(value) ? null : 'must be an object of strings')),
    onError: checks.onError,
  });
  const registration = new RenewedRegistration(context, copyOptions(options));
  await registration.registered;
  return { close: () => registration.close() };
}

/**
 * Keeps one instance registered. The address and port identify the record as this registration's.
 * If another process registers the same id with another address, the newer process wins: this
 * registration neither renews nor removes that record, and registers again when the record is gone.
 */
class RenewedRegistration {
  /** Resolves when the instance is registered for the first time. */
  readonly registered: Promise<void>;
  private readonly key;
  private readonly data;
  private readonly periodMs: number;
  private readonly stopping = new AbortController();
  private readonly stopped: Promise<void>;
  private lastReported: string | null = null;

  constructor(
    private readonly context: CoordinationContext,
    private readonly options: RegistrationOptions,
  ) {
    const { service, instanceId, address, port, zone, tags, metadata } = options;
    const { ttlMs = ttlMsDefault } = options;
    this.key = { service, instanceId };
    this.data = {
      ...this.key,
      address,
      port,
      ttlMs,
      ...(zone !== undefined && { zone }),
      ...(tags !== undefined && { tags: [...tags] }),
      ...(metadata !== undefined && { metadata: { ...metadata } }),
    };
    this.periodMs = Math.floor(ttlMs / renewalsPerTtl);
    const forget = context.core.handles.add(() => this.stop(clientClosedError()));
    const registering = context.client.command('RegisterInstance', this.data);
    this.registered = registering.then(() => this.stopping.signal.throwIfAborted());
    this.stopped = this.run(registering).finally(forget);
  }

  close(): Promise<void> {
    const stopped = this.stop(abortError('the registration is closed'));
    return this.context.core.handles.waitForClose(this, stopped);
  }

  private stop(reason: Error): Promise<void> {
    this.stopping.abort(reason);
    return this.stopped;
  }

  private async run(registering: Promise<unknown>): Promise<void> {
    try {
      await registering;
      await this.keepAlive();
    } catch (error) {
      // The caller of `register` receives the error. A command with an unknown outcome is undone.
      if (!(error instanceof MetadError) || error.definite) return;
    }
    await this.deregister();
  }

  private async keepAlive(): Promise<void> {
    const { clock } = this.context.core;
    const { signal } = this.stopping;
    for (let startedAt = clock.monotonic(); !signal.aborted;) {
      try {
        await waitOrAbort(
          clock,
          Math.max(1, startedAt + this.periodMs - clock.monotonic()),
          signal,
        );
        startedAt = clock.monotonic();
        await this.renew();
        this.lastReported = null;
      } catch (error) {
        if (!signal.aborted) this.report(error);
      }
    }
  }

  private async renew(): Promise<void> {
    const { client } = this.context;
    const { service, instanceId, address, port } = this.data;
    const timeoutMs = Math.max(this.periodMs, renewalTimeoutMsMin);
    const options = { timeoutMs, signal: this.stopping.signal, [PART_OF_RENEWAL]: true };
    const found = (await client.find('GetInstance', this.key, options))?.item.data;
    if (found !== undefined) {
      if (found.address !== address || found.port !== port) {
        throw new Error(
          `another process has registered ${service}/${instanceId} at ${found.address}:${found.port}`,
        );
      }
      const data = { service, instanceIds: [instanceId] };
      const { events } = await client.command('RenewInstances', data, options);
      if (events[0]?.data['renewed'] !== 0) return;
    }
    // The command is not cancelled by the signal, because the deregistration must not overtake it.
    const again = {
      expect: { absent: true },
      timeoutMs: Math.min(timeoutMs, releaseTimeoutMsMax),
      [UNORDERED]: true,
    };
    await client.command('RegisterInstance', this.data, again);
  }

  private async deregister(): Promise<void> {
    const { address, port, ttlMs } = this.data;
    try {
      await this.context.client.command('DeregisterInstance', this.key, {
        expect: { address, port },
        timeoutMs: Math.min(ttlMs, releaseTimeoutMsMax),
      });
    } catch (error) {
      this.report(error);
    }
  }

  /** Reports an error of the registration, except a transient error or a repeat of the last one. */
  private report(error: unknown): void {
    // A precondition fails if another process has just registered or removed the instance.
    const isRace = error instanceof MetadError && error.code === 'PRECONDITION_FAILED';
    if (isRace || isTransient(error) || String(error) === this.lastReported) return;
    this.lastReported = String(error);
    const { service, instanceId } = this.key;
    reportError(`registration of ${service}/${instanceId}`, error, this.options.onError);
  }
}
