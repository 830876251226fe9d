/** Keeps the client's own polls out of TypeORM's log. It uses only TypeORM's public API. */
import type { Logger, QueryRunner } from 'typeorm';

const quietRunners = new WeakSet<QueryRunner>();

/** A logger from `omitQuietStatements` then omits the runner's statements, unless they fail or are slow. */
export const markQuiet = (runner: QueryRunner): void => void quietRunners.add(runner);

/** Returns a logger that passes everything to `logger`, except the statements of quiet runners. */
export const omitQuietStatements = (logger: Logger): Logger => ({
  logQuery: (query, parameters, runner) => {
    if (runner === undefined || !quietRunners.has(runner))
      logger.logQuery(query, parameters, runner);
  },
  logQueryError: (...args) => void logger.logQueryError(...args),
  logQuerySlow: (...args) => void logger.logQuerySlow(...args),
  logSchemaBuild: (...args) => void logger.logSchemaBuild(...args),
  logMigration: (...args) => void logger.logMigration(...args),
  log: (...args) => void logger.log(...args),
});
