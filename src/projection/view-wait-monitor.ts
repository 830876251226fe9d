import { PeriodicTask, type Clock } from '@metad/foundation';
import {
  describeFailure,
  findViewReaders,
  isLockTimeout,
  listProjectionVersions,
  type ProjectionDefinition,
  type SqlSession,
  type ViewReader,
} from '@metad/projection';

const periodMs = 1_000;

interface ViewWaitMonitorDependencies {
  readonly database: SqlSession;
  readonly clock: Clock;
  definitions(): readonly ProjectionDefinition[];
  /** Returns true if a projection's view lacks declared columns or shows a replaced table. */
  isBehind(projection: string): boolean;
  hasJob(projection: string): boolean;
  /** Returns the number of the live version that this node uses. */
  versionOf(projection: string): number | undefined;
  /** Reads from the database whether a view is outdated. `isBehind` then returns that answer. */
  checkView(definition: ProjectionDefinition): Promise<void>;
  /** Makes another attempt to replace a view that is behind. */
  retry(definition: ProjectionDefinition): Promise<void>;
}

/**
 * Finds the long transactions that prevent the replacement of a view, and replaces the view once
 * they have ended. Every attempt delays the view's readers, so none is made while such a
 * transaction is open. PostgreSQL hides the age of other roles' transactions, so a transaction
 * counts as long if two consecutive checks see it.
 */
export class ViewWaitMonitor {
  private readonly task: PeriodicTask;
  private readonly versions = new WeakMap<ProjectionDefinition, number>();
  private checked = new Map<
    string,
    { readonly readers: readonly ViewReader[]; readonly warning: string | null }
  >();
  /** The warnings about views whose last replacement failed for another reason than a lock. */
  private failures = new Map<string, string>();

  constructor(private readonly ports: ViewWaitMonitorDependencies) {
    // The processor and the supervisor report an unusable database.
    this.task = new PeriodicTask(ports.clock, periodMs, () => this.check().catch(() => undefined));
    this.task.start();
  }

  stop(): Promise<void> {
    return this.task.stop();
  }

  /** Says why a projection's view cannot be replaced, or returns null. */
  warningOf(projection: string): string | null {
    return this.checked.get(projection)?.warning ?? this.failures.get(projection) ?? null;
  }

  private async check(): Promise<void> {
    const { ports } = this;
    const definitions = ports.definitions();
    const hasJobs = definitions.some(({ name }) => ports.hasJob(name));
    const versions = hasJobs ? await listProjectionVersions(ports.database) : [];
    const checked: typeof this.checked = new Map();
    const retries: ProjectionDefinition[] = [];
    for (const definition of definitions) {
      const { name, tables } = definition;
      const version = ports.versionOf(name);
      if (version !== undefined && version !== this.versions.get(definition)) {
        // After a switch to new tables, the view may still show the old ones.
        await ports.checkView(definition);
        this.versions.set(definition, version);
      }
      const isRebuilt = versions.some((one) => one.projection === name && one.state === 'building');
      if (!isRebuilt && !ports.isBehind(name)) continue;
      const readers = await findViewReaders(
        ports.database,
        tables.map((table) => table.name),
      );
      const earlier = new Set(this.checked.get(name)?.readers.map((one) => one.transaction));
      const sessions = readers
        .filter((one) => earlier.has(one.transaction))
        .map((one) => one.session);
      const warning = `the view ${name} cannot be replaced until a transaction ends in ${sessions.join(' and in ')}`;
      checked.set(name, { readers, warning: sessions.length > 0 ? warning : null });
      if (sessions.length === 0 && ports.isBehind(name)) retries.push(definition);
    }
    this.checked = checked;
    await this.retry(retries);
  }

  private async retry(definitions: readonly ProjectionDefinition[]): Promise<void> {
    const failures = new Map<string, string>();
    const attempts = definitions.map((definition) =>
      this.ports.retry(definition).catch((error: unknown) => {
        if (isLockTimeout(error)) return;
        const { name } = definition;
        failures.set(name, `the view ${name} cannot be replaced: ${describeFailure(error)}`);
      }),
    );
    await Promise.all(attempts);
    this.failures = failures;
  }
}
