import { Global, Module, type DynamicModule } from '@nestjs/common';
import type { CompiledInKinds } from '@metad/kinds/typescript';
import type { Configuration } from '@metad/settings/configuration.js';
import {
  APPLICATION_NEST_COMPONENTS_TOKEN,
  type ApplicationNestComponents,
} from '../../common/extensions.js';
import {
  COMPILED_RECORD_KINDS_TOKEN,
  MASKED_SETTINGS_TOKEN,
  NODE_CONFIGURATION_TOKEN,
  NODE_NAME,
  SERVER_VERSION_TOKEN,
} from '../../common/tokens.js';
import { NATS_MODULE_OPTIONS, type NatsModuleOptions } from '../../transport/nats/nats.module.js';
import type { MaskedSetting } from '../config-print.js';

export interface SettingsModuleOptions extends NatsModuleOptions {
  readonly configuration: Configuration;
  readonly maskedSettings: readonly MaskedSetting[];
  readonly version: string;
  readonly kinds: CompiledInKinds;
  readonly extensions: ApplicationNestComponents;
}

/** Provides what the node was started with: its settings and the options of `serve()`. */
@Global()
@Module({})
export class SettingsModule {
  static forRoot(options: SettingsModuleOptions): DynamicModule {
    const { configuration, connection } = options;
    const providers = [
      { provide: NODE_CONFIGURATION_TOKEN, useValue: configuration },
      { provide: MASKED_SETTINGS_TOKEN, useValue: options.maskedSettings },
      { provide: NODE_NAME, useValue: configuration.node },
      { provide: SERVER_VERSION_TOKEN, useValue: options.version },
      { provide: COMPILED_RECORD_KINDS_TOKEN, useValue: options.kinds },
      { provide: APPLICATION_NEST_COMPONENTS_TOKEN, useValue: options.extensions },
      { provide: NATS_MODULE_OPTIONS, useValue: { connection } },
    ];
    return { module: SettingsModule, providers, exports: providers };
  }
}
