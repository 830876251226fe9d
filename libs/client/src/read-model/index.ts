export {
  getReadModelToken,
  InjectReadModel,
  MetadataReadModelModule,
} from './metadata-read-model.module.js';
export type { MetadataReadModelAsyncOptions } from './metadata-read-model.module.js';
export type {
  ReadModelError,
  ReadModelHandle,
  ReadModelParkedNamespace,
  ReadModelProgress,
  ReadModelReport,
  ReadModelRepository,
  ReadModelStatus,
  ReadModelWaitOptions,
} from './read-model-handle.js';
export type { ReadModelGap } from '@metad/contract';
export type { MetadataReadModelOptions } from './read-model-registry.js';
export { ReadModel } from './read-model.decorator.js';
export type { Erasure, ReadModelHandler, ReadModelOptions } from './read-model.decorator.js';
export { ReadModels } from './read-models.js';
export type { EntityType, RowDifference, Tables } from './tables/index.js';
