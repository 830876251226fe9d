export { startBroker, EmbeddedBroker } from './broker/broker.js';
export type { BrokerOptions, Link } from './broker/broker.js';
export type { Delivery, Verdict } from './broker/link-faults.js';
export { findNatsServer } from './broker/nats-server.js';
export { startPglite } from './pglite/pglite.js';
export type { PgliteOptions } from './pglite/pglite.js';
export { NoPostgres, findPostgres, programCache } from './postgres/binaries.js';
export { startPostgres } from './postgres/postgres.js';
export type { PostgresOptions, RunningPostgres } from './postgres/postgres.js';
