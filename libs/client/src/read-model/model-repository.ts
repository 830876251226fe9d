import type { Readable } from 'node:stream';
import { SelectQueryBuilder, type ObjectLiteral, type QueryRunner, type Repository } from 'typeorm';
import { READING_METHODS } from './read-model-handle.js';

/** The methods of a query builder that run its statement and resolve with the result. */
const EXECUTING_METHODS = [
  ...(['getOne', 'getOneOrFail', 'getMany', 'getManyAndCount', 'getCount', 'getExists'] as const),
  ...(['getRawOne', 'getRawMany', 'getRawAndEntities', 'execute', 'stream'] as const),
] as const;

/** The methods that turn a query builder into one that writes. */
const WRITING_METHODS = [
  'insert',
  'update',
  'delete',
  'softDelete',
  'restore',
  'relation',
] as const;

interface RepositorySource {
  /** Names the model in messages. */
  readonly title: string;
  /** Resolves when the tables may be read. It starts the model unless that is running. */
  prepare(): Promise<void>;
  /** Returns the repository of the live table. Throws unless the model is running. */
  open(): Repository<ObjectLiteral>;
  /** Throws the error with which a failed read rejects. */
  explain(error: unknown): Promise<never>;
}

/** Returns the reading methods of a repository. It may be created before the model's data source exists. */
export function createModelRepository(source: RepositorySource): object {
  const read = async (
    method: (typeof READING_METHODS)[number],
    args: unknown[],
  ): Promise<unknown> => {
    await source.prepare();
    const repository = source.open();
    const reading = Reflect.apply(repository[method], repository, args) as Promise<unknown>;
    return reading.catch((error: unknown) => source.explain(error));
  };
  const ModelQueryBuilder = defineQueryBuilder(source);
  return {
    ...Object.fromEntries(
      READING_METHODS.map((method) => [method, (...args: unknown[]) => read(method, args)]),
    ),
    createQueryBuilder: (alias?: string) =>
      new ModelQueryBuilder(source.open().createQueryBuilder(alias)),
  };
}

/** A subclass also covers the builder's clones and subqueries, which TypeORM creates with its constructor. */
function defineQueryBuilder(source: RepositorySource): typeof SelectQueryBuilder<ObjectLiteral> {
  /** The runners of the reads that are in progress. One executing method may call another. */
  const ownRunners = new WeakSet<QueryRunner>();

  class ModelQueryBuilder extends SelectQueryBuilder<ObjectLiteral> {
    /** A builder accepts any SQL, such as a `WITH` clause that deletes, so its transaction is read-only. */
    async read(execute: () => Promise<unknown>, isStream: boolean): Promise<unknown> {
      const { queryRunner: given } = this;
      if (given !== undefined && ownRunners.has(given)) return execute.call(this);
      await source.prepare();
      const explain = (error: unknown): Promise<never> => source.explain(error);
      // The application has passed a transaction of its own to `setQueryRunner`.
      if (given !== undefined) return execute.call(this).catch(explain);
      const runner = source.open().manager.connection.createQueryRunner('master');
      ownRunners.add(runner);
      const end = async (): Promise<void> => {
        await runner.query('ROLLBACK').catch(() => undefined);
        await runner.release();
      };
      try {
        await runner.query('BEGIN READ ONLY');
        // The reads of one builder may overlap, so each gets its runner in an object of its own.
        const result = await execute.call((Object.create(this) as this).setQueryRunner(runner));
        if (isStream) (result as Readable).once('close', () => void end());
        else await end();
        return result;
      } catch (error) {
        await end();
        return explain(error);
      }
    }
  }

  const { prototype } = ModelQueryBuilder;
  for (const method of EXECUTING_METHODS) {
    const execute = SelectQueryBuilder.prototype[method] as (() => Promise<unknown>) | undefined;
    // Early versions of TypeORM 0.3 lack `getExists`.
    if (execute === undefined) continue;
    Reflect.set(prototype, method, function (this: ModelQueryBuilder) {
      return this.read(execute, method === 'stream');
    });
  }
  for (const method of WRITING_METHODS) {
    Reflect.set(prototype, method, () => {
      throw new Error(
        `the query builder of ${source.title} only reads, so it refuses ${method}. Change the rows in a handler of the model`,
      );
    });
  }
  return ModelQueryBuilder;
}
