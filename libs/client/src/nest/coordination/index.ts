/**
 * Elections, shards and reconcilers for Nest applications. This entry point needs `@nestjs/core`,
 * which `@metad/client/nest` does not.
 */
export { MetadataCoordinationModule } from './metadata-coordination.module.js';
export { OnElected, ShardHandler } from './decorators.js';
export type { OnElectedOptions, ShardHandlerOptions } from './decorators.js';
export { Reconciler } from './reconciler.decorator.js';
export type { ReconcilerDecoratorOptions } from './reconciler.decorator.js';
export { ReconcilerRegistry } from './reconciler-registry.js';
