export {
  InstanceView,
  recordView,
  ResourceView,
  RouteView,
  ShardView,
  TenantView,
  builtInViewEntitiesForSchema,
  /** @deprecated Use `builtInViewEntitiesForSchema`. */
  builtInViewEntitiesForSchema as viewsIn,
} from './record-view.js';
export type {
  InstanceRow,
  RecordRow,
  ResourceRow,
  RouteRow,
  ShardRow,
  TenantRow,
} from './record-view.js';
export {
  EventCheckpoint,
  TypeOrmCheckpointStore,
  type TypeOrmCheckpointStoreOptions,
  repositoryInCheckpointTransaction,
  /** @deprecated Use `repositoryInCheckpointTransaction`. */
  repositoryInCheckpointTransaction as withCheckpoint,
} from './typeorm-checkpoint-store.js';
