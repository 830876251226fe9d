import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import {
  AckPolicy,
  DeliverPolicy,
  type Consumer,
  type ConsumerInfo,
  type JetStreamClient,
  type JetStreamManager,
  type JsMsg,
  type StreamInfo,
} from '@nats-io/jetstream';
import { headers, nanos, type MsgHdrs, type NatsConnection } from '@nats-io/transport-node';
import { BucketError } from '../bucket-error.js';
import type { BucketStream, Mirror, StreamEntry, StreamState } from '../bucket-ports.js';
import {
  isConsumerUnreachable,
  isFirstWriteFailure,
  isStreamMissing,
  isWrongSequence,
  requestTimeoutMs,
  toBucketError,
  toWriteError,
} from './jetstream-errors.js';
import {
  findUnsuitableSettings,
  keyPrefixOf,
  newStreamSettings,
  streamNameOf,
} from './stream-settings.js';

const OPERATION_HEADER = 'KV-Operation';
/** The broker removes a consumer that has been idle for this long, as after a crash of its node. */
const consumerIdleMs = 60_000;
/**
 * The number of messages in a fetch is chosen so that values of the largest size so far fill `bytes`.
 * The library's own limit on bytes cannot be used: its fetch does not end after a batch of small messages.
 */
const FETCH = { firstMessages: 16, messagesMax: 1_024, bytes: 1024 * 1024 };
/** A cluster can confirm a new consumer before every broker can reach it, so a fetch is repeated. */
const FETCH_RETRY = { attemptsMax: 20, delayMs: 50 };
/**
 * Before this version of nats-server, a restarted replica can repeat a key's purge for all keys. A
 * replicated stream can also accept two conflicting writes, which a new pass repairs.
 */
const SAFE_PURGE_VERSION = '2.9.21';
/** From this version on, a mirror with one replica is known to follow any jump in a single step. */
const MIRROR_JUMP_VERSION = '2.10.27';

export interface JetStreamApi {
  readonly connection: NatsConnection;
  readonly client: JetStreamClient;
  readonly manager: JetStreamManager;
  readonly domain: string | null;
}

interface StoredMessage {
  readonly subject: string;
  readonly seq: number;
  readonly time: Date;
  string(): string;
}

/** Waits before a failed fetch is repeated, or throws its error if it must not be repeated. */
async function pauseOrRethrow(error: unknown, attempt: number): Promise<void> {
  if (!isConsumerUnreachable(error) || attempt === FETCH_RETRY.attemptsMax) throw error;
  await delay(FETCH_RETRY.delayMs);
}

/** The stream behind a KV bucket, in the format that the stock KV clients read. */
export class KvStream implements BucketStream {
  private readonly name: string;
  private readonly keyPrefix: string;
  private readonly apiPrefix: string;

  constructor(
    private readonly api: JetStreamApi,
    readonly bucket: string,
  ) {
    this.name = streamNameOf(bucket);
    this.keyPrefix = keyPrefixOf(bucket);
    this.apiPrefix = api.domain === null ? '$JS.API' : `$JS.${api.domain}.API`;
  }

  async inspect(): Promise<StreamState | null> {
    try {
      return this.stateOf(await this.api.manager.streams.info(this.name));
    } catch (error) {
      return isStreamMissing(error) ? null : this.fail(error);
    }
  }

  async create(replicas: number): Promise<StreamState> {
    const settings = newStreamSettings(this.bucket, replicas);
    return this.stateOf(await this.api.manager.streams.add(settings).catch(this.fail));
  }

  async startAt(sequence: number): Promise<void> {
    await this.api.manager.streams.purge(this.name, { seq: sequence }).catch(this.fail);
  }

  async findSteppingMirrors(): Promise<Mirror[]> {
    const { streams } = this.api.manager;
    const { alternates = [] } = await streams.info(this.name).catch(this.fail);
    const mirrors: Mirror[] = [];
    for (const { name } of alternates) {
      if (name === this.name) continue;
      // The node's role need not allow this request.
      const info = await streams.info(name).catch(() => null);
      if (info?.config.num_replicas !== 1 || !this.hasVersion(MIRROR_JUMP_VERSION))
        mirrors.push({ name, lastSequence: info?.state.last_seq ?? 0 });
    }
    return mirrors;
  }

  async *read({ messages, lastSequence }: StreamState): AsyncGenerator<StreamEntry> {
    if (messages === 0) return;
    const consumer = await this.addConsumer(DeliverPolicy.All);
    let end = lastSequence;
    let isEndFinal = false;
    try {
      // The number of pending messages cannot end the loop: the consumer may be served by a replica
      // that lags, and nats-server 2.9 miscounts while keys are overwritten.
      for await (const message of this.fetchAll(consumer)) {
        yield this.entryOf(message, message.headers);
        if (message.seq >= end && !isEndFinal) {
          // A key that was overwritten before the consumer reached it now lies beyond the end.
          end = (await this.inspect())?.lastSequence ?? 0;
          isEndFinal = true;
        }
        if (message.seq >= end) return;
        if (message.info.pending === 0 && (await this.endsWithPurged(end))) return;
      }
      if (await this.endsWithPurged(end)) return;
      throw new BucketError('timeout', `JetStream has stopped delivering ${this.name}`);
    } catch (error) {
      this.fail(error);
    } finally {
      this.deleteConsumer(consumer);
    }
  }

  async get(key: string): Promise<StreamEntry | null> {
    const request = { last_by_subj: this.keyPrefix + key };
    const message = await this.api.manager.streams.getMessage(this.name, request).catch(this.fail);
    return message && this.entryOf(message, message.header);
  }

  async put(key: string, value: string | null, expectedRevision: number): Promise<number> {
    try {
      try {
        return await this.publish(key, value, expectedRevision);
      } catch (error) {
        if (!isFirstWriteFailure(error)) throw error;
        return await this.publish(key, value, expectedRevision);
      }
    } catch (error) {
      throw toWriteError(error, this.name, key);
    }
  }

  canPurgeKeys({ replicas }: StreamState): boolean {
    return replicas === 1 || this.hasVersion(SAFE_PURGE_VERSION);
  }

  async purge(key: string, revision: number): Promise<boolean> {
    const request = { filter: this.keyPrefix + key, seq: revision + 1 };
    const { purged } = await this.api.manager.streams.purge(this.name, request).catch(this.fail);
    return purged > 0;
  }

  async checkWriteAccess(): Promise<void> {
    // No key has this revision, so a stream that the write reaches rejects it.
    await this.publish('metad-access-check', null, Number.MAX_SAFE_INTEGER).catch(
      (error: unknown) => isWrongSequence(error) || this.fail(error),
    );
  }

  async checkReadAccess(): Promise<void> {
    const info = await this.addConsumer(DeliverPolicy.New);
    try {
      // The library's `fetch` would report a denied subject only as a timeout.
      const subject = `${this.apiPrefix}.CONSUMER.MSG.NEXT.${this.name}.${info.name}`;
      const options = { timeout: requestTimeoutMs, noMux: true };
      for (let attempt = 1; ; attempt += 1) {
        try {
          await this.api.connection.request(subject, '{"batch":1,"no_wait":true}', options);
          return;
        } catch (error) {
          await pauseOrRethrow(error, attempt);
        }
      }
    } catch (error) {
      this.fail(error);
    } finally {
      this.deleteConsumer(info);
    }
  }

  private hasVersion(earliest: string): boolean {
    const version = this.api.connection.info?.version ?? '';
    return version.localeCompare(earliest, 'en', { numeric: true }) >= 0;
  }

  private async publish(key: string, value: string | null, revision: number): Promise<number> {
    const { client, domain } = this.api;
    // The subjects of keys do not cross leaf nodes, so another domain is reached through its API.
    const subject = `${domain === null ? '' : `${this.apiPrefix}.`}${this.keyPrefix}${key}`;
    const options = { expect: { lastSubjectSequence: revision }, headers: headers() };
    if (value === null) options.headers.set(OPERATION_HEADER, 'DEL');
    return (await client.publish(subject, value ?? '', options)).seq;
  }

  /** Yields a consumer's messages until a fetch brings none. Throws if one was lost. */
  private async *fetchAll(info: ConsumerInfo): AsyncGenerator<JsMsg> {
    const consumer = this.api.client.consumers.getConsumerFromInfo(info);
    let [delivered, largestBytes] = [0, 1];
    for (let before = -1; delivered > before;) {
      before = delivered;
      const fitting = Math.min(FETCH.messagesMax, Math.ceil(FETCH.bytes / largestBytes));
      const count = delivered === 0 ? FETCH.firstMessages : fitting;
      for await (const message of this.fetchBatch(consumer, count)) {
        if (message.info.deliverySequence !== ++delivered)
          throw new BucketError('timeout', `messages were lost while ${this.name} was read`);
        largestBytes = Math.max(largestBytes, message.data.length);
        yield message;
      }
    }
  }

  private async *fetchBatch(consumer: Consumer, count: number): AsyncGenerator<JsMsg> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        yield* await consumer.fetch({ max_messages: count, expires: requestTimeoutMs });
        return;
      } catch (error) {
        await pauseOrRethrow(error, attempt);
      }
    }
  }

  /** Returns true if `sequence` is the stream's last, and its message no longer exists. */
  private async endsWithPurged(sequence: number): Promise<boolean> {
    if ((await this.api.manager.streams.getMessage(this.name, { seq: sequence })) !== null)
      return false;
    return (await this.inspect())?.lastSequence === sequence;
  }

  private addConsumer(start: DeliverPolicy): Promise<ConsumerInfo> {
    const settings = {
      name: `metad-${randomUUID()}`,
      deliver_policy: start,
      ack_policy: AckPolicy.None,
      inactive_threshold: nanos(consumerIdleMs),
      mem_storage: true,
      num_replicas: 1,
    };
    return this.api.manager.consumers.add(this.name, settings).catch(this.fail);
  }

  /** A failure does not matter, because the broker removes an idle consumer by itself. */
  private deleteConsumer({ name }: ConsumerInfo): void {
    this.api.manager.consumers.delete(this.name, name).catch(() => undefined);
  }

  private entryOf(message: StoredMessage, header: MsgHdrs | undefined): StreamEntry {
    return {
      key: message.subject.slice(this.keyPrefix.length),
      revision: message.seq,
      value: header?.has(OPERATION_HEADER) ? null : message.string(),
      storedAt: message.time.getTime(),
    };
  }

  private stateOf({ config, created, state }: StreamInfo): StreamState {
    const unsuitable = findUnsuitableSettings(this.bucket, config);
    if (unsuitable.length > 0) {
      const advice = 'metad never reconfigures a stream, so change or delete it';
      throw new BucketError(
        'error',
        `the stream ${this.name} has ${unsuitable.join(', ')}; ${advice}`,
      );
    }
    const { first_seq: firstSequence, last_seq: lastSequence, messages } = state;
    return { created, firstSequence, lastSequence, messages, replicas: config.num_replicas };
  }

  private readonly fail = (error: unknown): never => {
    throw toBucketError(error, this.name);
  };
}
