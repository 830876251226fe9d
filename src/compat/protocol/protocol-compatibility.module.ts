import { Global, Module, type DynamicModule } from '@nestjs/common';
import { ProtocolAdapter } from '../../common/protocol-adapter.js';
import type { Configuration } from '../../config/configuration.js';
import { FlatFormAdapter } from './flat-form.adapter.js';
import { OldNamesAdapter } from './old-names.adapter.js';

/** Provides the `ProtocolAdapter` for the form of answers that `METAD_FORM` selects. */
@Global()
@Module({})
export class ProtocolCompatibilityModule {
  static forRoot({ form }: Configuration): DynamicModule {
    const useClass = form === 'flat' ? FlatFormAdapter : OldNamesAdapter;
    return {
      module: ProtocolCompatibilityModule,
      providers: [{ provide: ProtocolAdapter, useClass }],
      exports: [ProtocolAdapter],
    };
  }
}
