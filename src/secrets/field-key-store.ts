import { Inject, Injectable, type OnModuleDestroy } from '@nestjs/common';
import { secretKeyMissingError, type FieldKey, type KeyRing } from '@metad/kinds/rules';
import type { Logger } from '../common/logger.js';
import { LOGGER, NODE_CONFIGURATION_TOKEN } from '../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { pollFileForChanges } from '@metad/settings/poll-file.js';
import { PartitionDirectory } from '../consensus/state/partition-directory.js';
import { readKeyFile } from '@metad/settings/field-key-file.js';

const NO_FILE = 'METAD_FIELD_KEYS_FILE is not set';

/**
 * Holds the keys of this node's key file. A file that cannot be used never stops the node: the keys that
 * were read before stay in use, and only the requests that need another key fail.
 *
 * A key that is removed from the file may exist nowhere else. The store therefore keeps it until
 * `SealedValueMonitor` has found that it is neither active nor seals a value, so that the operator can
 * still rotate to another key. The health check counts only the keys of the file, and so fails meanwhile.
 */
@Injectable()
export class FieldKeyStore implements KeyRing, OnModuleDestroy {
  /** The keys in the order of the file. */
  keys: readonly FieldKey[] = [];
  /** Why the file could not be used when it was last read, or null. */
  error: string | null = NO_FILE;
  /** The key with which each command in progress was last sealed. See `CommandSealing`. */
  readonly inUse = new Map<object, FieldKey>();
  readonly onModuleDestroy: () => void;
  private readonly file: string | null;
  /** The keys that the file has lost, and that may be in use. */
  removed: readonly FieldKey[] = [];

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN) configuration: Pick<Configuration, 'fieldKeysFile'>,
    @Inject(PartitionDirectory) private readonly directory: Pick<PartitionDirectory, 'cluster'>,
    @Inject(LOGGER) private readonly logger: Pick<Logger, 'info' | 'error'>,
  ) {
    const file = (this.file = configuration.fieldKeysFile);
    this.onModuleDestroy =
      file === null ? () => undefined : pollFileForChanges(file, () => this.reload());
    this.reload();
  }

  get activeId(): string | null {
    return this.directory.cluster().activeFieldKey ?? null;
  }

  reload(): void {
    const { file, keys: before, error: errorBefore } = this;
    if (file === null) return;
    try {
      [this.keys, this.error] = [readKeyFile(file), null];
    } catch (error) {
      this.error = (error as Error).message;
    }
    const keys = this.keys.map(({ id }) => id);
    this.removed = [...this.removed, ...before].filter(({ id }) => !keys.includes(id));
    if (this.error === errorBefore && keys.join() === before.map(({ id }) => id).join()) return;
    if (this.error === null) this.logger.info({ file, keys }, 'read the field keys');
    else this.logger.error({ file, keys, reason: this.error }, 'failed to read the field keys');
  }

  find(id: string): FieldKey | undefined {
    return this.keys.find((key) => key.id === id) ?? this.removed.find((key) => key.id === id);
  }

  /** Returns the ids of the removed keys that can seal no further value. */
  listRetired(): string[] {
    if (this.removed.length === 0) return [];
    const sealing = new Set([this.activeId, ...[...this.inUse.values()].map(({ id }) => id)]);
    return this.removed.map(({ id }) => id).filter((id) => !sealing.has(id));
  }

  forget(ids: readonly string[]): void {
    this.removed = this.removed.filter(({ id }) => !ids.includes(id));
  }

  sealingKey(): FieldKey {
    const { activeId } = this;
    if (activeId === null)
      throw secretKeyMissingError('no field key is active; run metactl secret rotate', null);
    const key = this.find(activeId);
    if (key !== undefined) return key;
    const message = `the node lacks the active field key ${activeId}; see metactl secret status`;
    throw secretKeyMissingError(message, activeId);
  }
}
