import {
  Inject,
  Injectable,
  Logger,
  type OnApplicationBootstrap,
  type OnApplicationShutdown,
  type OnModuleDestroy,
  type Type,
} from '@nestjs/common';
import { DiscoveryService, ModuleRef } from '@nestjs/core';
import { DataSource } from 'typeorm';
import { describeProvider, namedDataSourceToken, type BackoffOptions } from '@metad/foundation';
import { checkOptions, integer, optional } from '../coordination/check-options.js';
import { timerMsMax } from '../coordination/lease.js';
import { backoffDefault } from '../cqrs/event-subscription.js';
import type { MetadClient } from '../metad-client.js';
import { METADATA_CLIENT } from '../nest/index.js';
import { testIsolations } from '../test-marks.js';
import { timeoutMsDefault, timeoutMsMin } from '../typeorm/postgres-transactions.js';
import { defineModel, isReadModelClass, nameCheck } from './model-definition.js';
import { ReadModelInstance, type ModelSurroundings } from './read-model-instance.js';
import type { ReadModelHandler } from './read-model.decorator.js';
import { refuseInProduction } from './recreate-tables.js';

export interface MetadataReadModelOptions {
  /** The PostgreSQL data source whose pool the models use, or its name in `TypeOrmModule`. Default: the unnamed one. */
  readonly dataSource?: DataSource | string | undefined;
  /**
   * Precedes the names of the models' schemas, so that several namespaces or clusters can share a
   * database. With `prod_`, version 1 of the model `moves` has the schema `prod_moves_v1`. A hyphen in the
   * prefix or in a model's name becomes an underscore.
   */
  readonly schemaPrefix?: string | undefined;
  /**
   * For development: each start drops the models' tables and builds them anew, so entities may change
   * within a version. It keeps a schema that was created or used without it, and rows of this cluster that
   * its log cannot reproduce. It fails the start if `NODE_ENV` is `production`. Default false.
   *
   * A cluster that was restored under a new cluster id cannot tell where it came from, so it keeps the
   * rows of any other cluster. The start also drops a schema that another instance of the same cluster is
   * using. That instance continues if it has the same entities, and otherwise waits until it is stopped.
   * While an instance of another cluster uses the schema, the start logs a warning and waits.
   */
  readonly recreateTables?: boolean | undefined;
  /**
   * The memory that each set of tables, live or scratch, may use for buffered rows. The buffer is written
   * after each batch of up to 1,000 log entries. Beyond this size, it is written earlier and evicts rows,
   * which a later `get` reads from the database. Default: 128 MiB.
   */
  readonly bufferBytesMax?: number | undefined;
  /**
   * Delay before a failed handler is retried. Default: 100 ms, doubling up to 10 s. The instances also
   * notice each other's changes within a tenth of `capMs`, and take over a job within twice `capMs`.
   */
  readonly backoff?: BackoffOptions | undefined;
  /**
   * As in `TypeOrmCheckpointStore`. A handler that takes longer is reported. It is also the `lock_timeout`
   * and the `idle_in_transaction_session_timeout` of the model's transactions. The session that holds a
   * lock is reported within a third of this time, and a request such as `rebuild` rejects if it cannot be
   * stored in time. Default 30,000.
   */
  readonly timeoutMs?: number | undefined;
}

export const READ_MODEL_OPTIONS = Symbol('MetadataReadModelOptions');

/** Holds all read models of an application, and runs them from its start to its shutdown. */
@Injectable()
export class ReadModelRegistry
  implements OnApplicationBootstrap, OnModuleDestroy, OnApplicationShutdown
{
  private readonly logger = new Logger('MetadataReadModelModule');
  private readonly instances = new Map<Type, ReadModelInstance>();
  /** Null until a model has started. */
  private dataSource: DataSource | null = null;
  private readonly shutdown = new AbortController();
  private droppingTestSchemas: Promise<void> | null = null;

  constructor(
    @Inject(READ_MODEL_OPTIONS) private readonly options: MetadataReadModelOptions,
    @Inject(METADATA_CLIENT) private readonly client: MetadClient,
    @Inject(DiscoveryService) private readonly discoveryService: DiscoveryService,
    @Inject(ModuleRef) private readonly moduleRef: ModuleRef,
  ) {
    checkOptions('MetadataReadModelModule', options, {
      dataSource: () => null,
      schemaPrefix: optional((value) => (value === '' ? null : nameCheck(value))),
      recreateTables: optional((value) =>
        typeof value === 'boolean' ? null : 'must be true or false',
      ),
      bufferBytesMax: optional(integer(0, Number.MAX_SAFE_INTEGER)),
      backoff: () => null,
      timeoutMs: optional(integer(timeoutMsMin, timerMsMax)),
    });
    checkOptions('the backoff of MetadataReadModelModule', options.backoff ?? backoffDefault, {
      baseMs: integer(0, timerMsMax),
      capMs: integer(1, timerMsMax),
    });
    if (options.recreateTables === true) refuseInProduction();
  }

  /** Several modules may list one class, and then share its handle. */
  register(type: Type): ReadModelInstance {
    const known = this.instances.get(type);
    if (known !== undefined) return known;
    const model = defineModel(type);
    for (const { model: other } of this.instances.values()) {
      if (other.name !== model.name || other.version !== model.version) continue;
      throw new Error(`${other.className} and ${model.className} have the same name and version`);
    }
    const instance = new ReadModelInstance(model, () => this.findSurroundings(type));
    this.instances.set(type, instance);
    return instance;
  }

  /** Resolves with true when every model is ready, or with false when the shutdown begins first. */
  async waitUntilReady(): Promise<boolean> {
    const { signal } = this.shutdown;
    try {
      for (const instance of this.instances.values()) await instance.ready({ signal });
    } catch (error) {
      if (!signal.aborted) throw error;
    }
    return !signal.aborted;
  }

  async onApplicationBootstrap(): Promise<void> {
    try {
      this.checkAllAreListed();
      for (const instance of this.instances.values()) await instance.start();
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  /**
   * Nest drains HTTP after this hook, and the requests still need the models. TypeORM and the client then
   * close their connections in `onApplicationShutdown`, in an order that depends on the version of Nest and
   * on the imports. TypeORM would return a connection to its pool in the middle of a transaction, so
   * whichever is closed first stops the models before that.
   */
  onModuleDestroy(): void {
    this.shutdown.abort();
    for (const instance of this.instances.values()) instance.beginShutdown();
    if (this.dataSource === null) return;
    this.stopBefore(this.dataSource, 'destroy');
    this.stopBefore(this.client, 'close');
  }

  onApplicationShutdown(): Promise<void> {
    return this.stop();
  }

  private stopBefore<Method extends string>(
    target: Record<Method, (...args: never[]) => Promise<unknown>>,
    method: Method,
  ): void {
    const original = target[method];
    const stopFirst = async (...args: never[]): Promise<unknown> => {
      await this.stop();
      return original.apply(target, args);
    };
    Object.assign(target, { [method]: stopFirst });
  }

  private async stop(): Promise<void> {
    await Promise.all(Array.from(this.instances.values(), (instance) => instance.stop()));
    if (testIsolations.has(this.client)) await (this.droppingTestSchemas ??= this.dropSchemas());
  }

  /** A failure is only logged, because the data source and the client must still be closed. */
  private async dropSchemas(): Promise<void> {
    for (const instance of this.instances.values()) {
      await instance.dropSchemas().catch((error: unknown) => {
        this.logger.error(`the test's schemas of ${instance.model.title} remain: ${String(error)}`);
      });
    }
  }

  private checkAllAreListed(): void {
    for (const { metatype } of this.discoveryService.getProviders().map(describeProvider)) {
      if (!isReadModelClass(metatype) || this.instances.has(metatype)) continue;
      throw new Error(
        `list ${metatype.name} in MetadataReadModelModule.forFeature, or it never runs`,
      );
    }
  }

  private findSurroundings(type: Type): ModelSurroundings {
    const {
      schemaPrefix = '',
      recreateTables = false,
      backoff = backoffDefault,
      timeoutMs = timeoutMsDefault,
      bufferBytesMax,
    } = this.options;
    const { client, logger } = this;
    const handler = this.findHandler(type);
    const dataSource = (this.dataSource ??= this.findDataSource());
    return {
      handler,
      client,
      dataSource,
      providedDataSources: this.discoveryService
        .getProviders()
        .map((provider) => describeProvider(provider).instance)
        .filter((instance) => instance instanceof DataSource),
      logger,
      schemaPrefix: testIsolations.get(client)?.schemaPrefix ?? schemaPrefix,
      recreateTables,
      backoff,
      timeoutMs,
      bufferBytesMax,
    };
  }

  private findHandler(type: Type): ReadModelHandler {
    const providers = this.discoveryService.getProviders().map(describeProvider);
    const provider = providers.find(({ token }) => token === type);
    if (provider === undefined) throw new Error(`add ${type.name} to the providers of a module`);
    if (!provider.isSingleton)
      throw new Error(`${type.name} must not be request-scoped or transient`);
    return provider.instance as ReadModelHandler;
  }

  private findDataSource(): DataSource {
    const { dataSource = 'default' } = this.options;
    if (typeof dataSource !== 'string') return dataSource;
    // These are the tokens of `@nestjs/typeorm`, on which the client does not depend.
    const token = dataSource === 'default' ? DataSource : namedDataSourceToken(dataSource);
    try {
      return this.moduleRef.get<DataSource>(token, { strict: false });
    } catch (cause) {
      throw new Error(`read models need the ${dataSource} data source of TypeOrmModule`, { cause });
    }
  }
}
