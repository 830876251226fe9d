import { Inject, Injectable } from '@nestjs/common';
import { describeSharedName, findSharedNames } from '@metad/kinds/rules';
import type { Logger } from '../../common/logger.js';
import { LOGGER } from '../../common/tokens.js';
import { KnownKinds } from '../state/known-kinds.js';

/** Logs a warning when this node learns of two kinds to which an earlier release gave one name. */
@Injectable()
export class SharedNameReporter {
  private reported: readonly string[] = [];

  constructor(kinds: KnownKinds, @Inject(LOGGER) logger: Logger) {
    kinds.onChange(({ declarations }) => {
      const warnings = findSharedNames(declarations).map(describeSharedName);
      for (const warning of warnings)
        if (!this.reported.includes(warning)) logger.warn({}, warning);
      this.reported = warnings;
    });
  }
}
