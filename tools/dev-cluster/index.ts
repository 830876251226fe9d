export { startBroker, EmbeddedBroker } from './broker/embedded-broker.js';
export type { BrokerOptions, BrokerClientInfo } from './broker/embedded-broker.js';
export type { PendingMessageDelivery, DeliveryAction } from './broker/delivery-fault-injector.js';
export { findNatsServer } from './broker/nats-server.js';
export { startPglite } from './pglite/pglite.js';
export type { PgliteOptions } from './pglite/pglite.js';
export {
  NoPostgres,
  findPostgres,
  installedPostgres,
  downloadedBinariesCacheDirectory,
} from './postgres/binaries.js';
export { startPostgres } from './postgres/postgres.js';
export type { PostgresOptions, RunningPostgres } from './postgres/postgres.js';
