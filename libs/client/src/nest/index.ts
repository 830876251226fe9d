export {
  MetadataClientModule,
  getKindToken,
  InjectKind,
  InjectMetadataClient,
  METADATA_CLIENT,
} from './metadata-client.module.js';
export type {
  MetadataClientOptions,
  MetadataClientAsyncOptions,
  MetadataClientGlobalOption,
  /** @deprecated Use `MetadataClientGlobalOption`. */
  MetadataClientGlobalOption as MetadataClientRoot,
} from './metadata-client.module.js';
export { MetadEventDeserializer, type EventFeedMessage } from './metad-event.deserializer.js';
export {
  MetadExceptionFilter,
  type MetadExceptionFilterOptions,
} from './metad-exception.filter.js';
