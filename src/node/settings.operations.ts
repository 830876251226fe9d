import { Inject, Injectable } from '@nestjs/common';
import type { AdminReply } from '@metad/contract';
import { EMPTY_BODY_SCHEMA, ReadOnlyAdminOperation } from '../admin/admin-operation.js';
import { MASKED_SETTINGS_TOKEN } from '../common/tokens.js';
import type { MaskedSetting } from './config-print.js';

/** Shows the settings with which this node has started, as `metad config print` does. */
@Injectable()
export class SettingsOperations {
  constructor(@Inject(MASKED_SETTINGS_TOKEN) private readonly settings: readonly MaskedSetting[]) {}

  @ReadOnlyAdminOperation('node.settings', EMPTY_BODY_SCHEMA, { isPrivate: true })
  show(): AdminReply<'node.settings'> {
    return { items: this.settings };
  }
}
