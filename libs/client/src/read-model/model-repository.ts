import { SelectQueryBuilder, type ObjectLiteral, type Repository } from 'typeorm';
import { READING_METHODS } from './read-model-handle.js';

/** The methods of a query builder that run its statement and resolve with the result. */
const EXECUTING_METHODS = [
  ...(['getOne', 'getOneOrFail', 'getMany', 'getManyAndCount', 'getCount', 'getExists'] as const),
  ...(['getRawOne', 'getRawMany', 'getRawAndEntities', 'execute'] as const),
] as const;

interface RepositorySource {
  /** Starts the model unless it is running. */
  start(): Promise<unknown>;
  /** Returns the repository of the live table. Throws unless the model is running. */
  open(): Repository<ObjectLiteral>;
  /** Throws the error with which a failed read rejects. */
  explain(error: unknown): Promise<never>;
}

/** Returns the reading methods of a repository. It may be created before the model's data source exists. */
export function createModelRepository(source: RepositorySource): object {
  const explain = (error: unknown): Promise<never> => source.explain(error);
  const read = async (
    method: (typeof READING_METHODS)[number],
    args: unknown[],
  ): Promise<unknown> => {
    await source.start();
    const repository = source.open();
    return (Reflect.apply(repository[method], repository, args) as Promise<unknown>).catch(explain);
  };

  // A subclass also covers the builder's clones and subqueries, which TypeORM creates with its constructor.
  class ModelQueryBuilder extends SelectQueryBuilder<ObjectLiteral> {}
  for (const method of EXECUTING_METHODS) {
    const execute = SelectQueryBuilder.prototype[method] as (() => Promise<unknown>) | undefined;
    // Early versions of TypeORM 0.3 lack `getExists`.
    if (execute === undefined) continue;
    Reflect.set(ModelQueryBuilder.prototype, method, function (this: ModelQueryBuilder) {
      return execute.call(this).catch(explain);
    });
  }

  return {
    ...Object.fromEntries(
      READING_METHODS.map((method) => [method, (...args: unknown[]) => read(method, args)]),
    ),
    createQueryBuilder: (alias?: string) =>
      new ModelQueryBuilder(source.open().createQueryBuilder(alias)),
  };
}
