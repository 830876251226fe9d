import { Global, Module } from '@nestjs/common';
import { PROJECTION_ADAPTER } from '../../projection/projection-adapter.js';
import { SqlCompatibility } from './sql-compatibility.js';

/** Provides `PROJECTION_ADAPTER`. The module is global, because its consumers may not import it. */
@Global()
@Module({
  providers: [{ provide: PROJECTION_ADAPTER, useClass: SqlCompatibility }],
  exports: [PROJECTION_ADAPTER],
})
export class SqlCompatibilityModule {}
