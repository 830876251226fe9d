import type { CompiledInKinds } from '@metad/kinds/typescript';
import { DirectoryError, LockedError, toDirectoryError } from '@metad/raft';
import { BackupFault } from '../manifest.js';
import { RestoreRefused } from '../restore/restore-time.js';
import { migrate, type MigrationOptions, type MigrationStage } from '../migrate/migrate.js';
import { MigrationError } from '../migrate/migration-error.js';
import { describeMigration } from '../migrate/report.js';
import {
  openFirstReleaseSource,
  SourceError,
  type FirstReleaseSource,
} from '../migrate/source/index.js';
import { checkMigrationTarget } from '../migrate/target.js';
import { parseCommandLine, UnknownFlagError } from '@metad/settings/command-line.js';
import { SETTINGS_FLAG, settingsFileOf } from '@metad/settings/service-settings.js';
import { readNonEmptyEnvVariable } from '@metad/settings/configuration.js';
import { ProgressBar } from '@metad/terminal/progress-bar.js';
import { systemClock } from '@metad/wire';
import { readTargetNode } from './target-node.js';

/** Options of `metad migrate`, parsed from its arguments and environment. */
interface MigrateArgs extends Pick<MigrationOptions, 'directory' | 'owner' | 'node' | 'cluster'> {
  /** The data directories of release 0.1. */
  readonly sources: readonly string[];
  /** The members of the migrated cluster, or null if METAD_MEMBERS is not set. */
  readonly members: readonly string[] | null;
}

/**
 * Parses the arguments of `metad migrate`: the old directories and node settings, in any order.
 * Throws `UnknownFlagError` or `ConfigurationError`.
 */
export function parseMigrateArgs(args: readonly string[], process: NodeJS.ProcessEnv): MigrateArgs {
  const { settings, flags, positionals: sources } = parseCommandLine(args, SETTINGS_FLAG, Infinity);
  if (sources.length === 0 || sources.includes('')) {
    throw new UnknownFlagError(
      'name the old data directory of each node: metad migrate <old directory>… --node n1 --data-dir <new directory>',
    );
  }
  const file = settingsFileOf(flags.settings);
  const { node, members, dataDir, owner, environment } = readTargetNode(settings, file, process);
  return {
    sources,
    directory: dataDir,
    owner,
    node,
    members: readNonEmptyEnvVariable(environment, 'METAD_MEMBERS') === undefined ? null : members,
    cluster: readNonEmptyEnvVariable(environment, 'METAD_CLUSTER') ?? null,
  };
}

/** Runs a migration and returns whether it succeeded, with the message to print. */
export async function runMigration(
  wanted: MigrateArgs,
  program: CompiledInKinds,
): Promise<{ readonly isDone: boolean; readonly text: string }> {
  const progress = new StageProgress();
  let source: FirstReleaseSource | null = null;
  try {
    await checkMigrationTarget(wanted.directory, wanted.sources);
    source = await openFirstReleaseSource(wanted.sources);
    const options = {
      ...wanted,
      expected: membersOf(wanted, source).filter((member) => member !== wanted.node),
      program,
      clock: systemClock,
      onProgress: progress.update,
    };
    const result = await migrate(source, options);
    const warnings = source.warnings.map((warning) => `warning: ${warning}`);
    return { isDone: true, text: [...warnings, ...describeMigration(result, options)].join('\n') };
  } catch (error) {
    const fault = error instanceof SourceError ? error : toDirectoryError(error, wanted.directory);
    const known = [
      SourceError,
      MigrationError,
      BackupFault,
      RestoreRefused,
      DirectoryError,
      LockedError,
    ];
    if (!known.some((type) => fault instanceof type)) throw fault;
    const text = `not migrated: ${(fault as Error).message}\nThe old directories were not changed.`;
    return { isDone: false, text };
  } finally {
    progress.end();
    source?.close();
  }
}

/** Without METAD_MEMBERS, the old members are kept, provided that the migrating node is one. */
function membersOf(
  { members, node }: MigrateArgs,
  { cluster }: FirstReleaseSource,
): readonly string[] {
  if (members !== null) return members;
  const old = cluster.members.filter(({ role }) => role !== 'leaving').map((each) => each.node);
  return old.includes(node) ? old : [node];
}

/** Shows one progress bar for each stage of a migration. */
class StageProgress {
  private current: { readonly stage: MigrationStage; readonly bar: ProgressBar } | null = null;

  readonly update = (stage: MigrationStage, done: number, total: number): void => {
    if (this.current?.stage !== stage) {
      this.end();
      const unit = stage === 'restored' ? 'steps' : 'entries';
      this.current = { stage, bar: new ProgressBar(stage, unit) };
    }
    this.current.bar.update(done, total);
  };

  end(): void {
    this.current?.bar.end();
  }
}
