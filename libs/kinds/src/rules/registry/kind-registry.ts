import { invariant } from '@metad/foundation';
import type { JsonRecordData } from '@metad/eventsourcing';
import {
  setRecordCommandDefinition,
  type SetRecordCommandData,
} from '../standard-commands/set-record.js';
import type { CommandDefinition, KindDefinition } from '../kind.js';
import { orphanError } from './orphans.js';
import { LOCK_KIND } from '../built-in/lock.js';
import { secretFieldNames } from '../../secret-fields.js';

/** A command together with the kind that it belongs to. */
export interface RegisteredCommand {
  readonly definition: CommandDefinition;
  readonly kind: KindDefinition;
}

/**
 * Looks up kinds and commands by name. Names of kinds, commands and events must be unique. Every
 * registry finds the `_lock` kind by name, but `kinds` lists only the kinds that hold users' data.
 */
export class KindRegistry {
  private readonly byKind = new Map<string, KindDefinition>();
  private readonly byCommand = new Map<string, RegisteredCommand>();

  /** The kinds in `kinds`, followed by the `_lock` kind. */
  readonly kindsWithLocks: readonly KindDefinition[];
  /** The names of the kinds that are declared with `history: false`. */
  readonly kindsWithoutHistory: ReadonlySet<string>;
  readonly hasUniqueInNamespace: boolean;
  readonly hasSecrets: boolean;

  constructor(
    readonly kinds: readonly KindDefinition[],
    /** See `findOrphans`. */
    private readonly orphans: ReadonlyMap<string, string> = new Map(),
  ) {
    this.kindsWithLocks = [...kinds, LOCK_KIND];
    this.kindsWithoutHistory = new Set(
      kinds.filter(({ declaration }) => declaration.history === false).map(({ kind }) => kind),
    );
    this.hasUniqueInNamespace = kinds.some(
      ({ declaration, claiming, releasing }) =>
        declaration.uniqueInNamespace ?? claiming ?? releasing,
    );
    this.hasSecrets = kinds.some(
      ({ declaration, droppedSecrets }) =>
        droppedSecrets ?? secretFieldNames(declaration).length > 0,
    );
    const events = new Set<string>();
    for (const kind of this.kindsWithLocks) {
      invariant(!this.byKind.has(kind.kind), 'kind names must be unique');
      this.byKind.set(kind.kind, kind);
      for (const definition of kind.commands) {
        invariant(!this.byCommand.has(definition.name), 'command names must be unique');
        this.byCommand.set(definition.name, { definition, kind });
      }
      for (const event of Object.keys(kind.declaration.events)) {
        invariant(!events.has(event), 'event names must be unique');
        events.add(event);
      }
    }
  }

  kind(name: string): KindDefinition | null {
    return this.byKind.get(name) ?? null;
  }

  /** Throws RULE_VIOLATED if the kind's parent kind no longer exists, so that its records' partitions are unknown. */
  requireParentKind(name: string): void {
    const missing = this.orphans.get(name);
    if (missing !== undefined) throw orphanError(name, missing);
  }

  command(name: string): RegisteredCommand | null {
    return this.byCommand.get(name) ?? null;
  }

  /**
   * Returns the definition of the administrative `SetRecord` command for the kind named in `data`,
   * or null if the kind is unknown. `SetRecord` cannot be looked up by name like other commands.
   */
  setRecordCommand(data: JsonRecordData): RegisteredCommand | null {
    const kind = this.kind(data['kind'] as string);
    if (kind === null) return null;
    return { kind, definition: setRecordCommandDefinition(kind, data as SetRecordCommandData) };
  }

  commandNames(): string[] {
    return [...this.byCommand.keys()];
  }
}
