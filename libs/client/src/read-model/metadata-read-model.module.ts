import {
  Inject,
  Module,
  type DynamicModule,
  type FactoryProvider,
  type ModuleMetadata,
  type Type,
} from '@nestjs/common';
import { DiscoveryModule } from '@nestjs/core';
import {
  READ_MODEL_OPTIONS,
  ReadModelRegistry,
  type MetadataReadModelOptions,
} from './read-model-registry.js';
import type { ReadModelHandler } from './read-model.decorator.js';
import { ReadModels } from './read-models.js';

export interface MetadataReadModelAsyncOptions {
  readonly imports?: NonNullable<ModuleMetadata['imports']>;
  readonly inject?: FactoryProvider['inject'];
  readonly useFactory: (
    ...dependencies: never[]
  ) => MetadataReadModelOptions | Promise<MetadataReadModelOptions>;
}

/** Two classes may have one name, so each gets a symbol of its own. */
const tokens = new WeakMap<Type, symbol>();

/** Returns the injection token behind `@InjectReadModel(model)`. Tests can override it. */
export function getReadModelToken(model: Type<ReadModelHandler>): symbol {
  const token = tokens.get(model) ?? Symbol(`ReadModelHandle<${model.name}>`);
  tokens.set(model, token);
  return token;
}

/** Injects the `ReadModelHandle` that `MetadataReadModelModule.forFeature` provides. */
export const InjectReadModel = (
  model: Type<ReadModelHandler>,
): ParameterDecorator & PropertyDecorator => Inject(getReadModelToken(model));

@Module({})
class ReadModelHandlesModule {}

/** Runs the application's read models. The root module imports it once. */
@Module({})
export class MetadataReadModelModule {
  static forRoot(options: MetadataReadModelOptions = {}): DynamicModule {
    return this.forRootAsync({ useFactory: () => options });
  }

  static forRootAsync({
    imports = [],
    inject = [],
    useFactory,
  }: MetadataReadModelAsyncOptions): DynamicModule {
    return {
      module: MetadataReadModelModule,
      global: true,
      imports: [...imports, DiscoveryModule],
      providers: [
        { provide: READ_MODEL_OPTIONS, inject, useFactory },
        ReadModelRegistry,
        ReadModels,
      ],
      exports: [ReadModelRegistry, ReadModels],
    };
  }

  /** Runs these read models, and provides their handles. Each class must also be a provider. */
  static forFeature(models: readonly Type<ReadModelHandler>[]): DynamicModule {
    const providers = models.map((model): FactoryProvider => ({
      provide: getReadModelToken(model),
      inject: [ReadModelRegistry],
      useFactory: (registry: ReadModelRegistry) => registry.register(model),
    }));
    return { module: ReadModelHandlesModule, providers, exports: models.map(getReadModelToken) };
  }
}
