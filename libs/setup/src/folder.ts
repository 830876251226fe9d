/**
 * The folder of a set-up on disk. It records the text of each derived file as it was last written, so that
 * an operator's edit can be told from a change of the set-up. Only this module writes.
 *
 * Only `setup.yaml` and `secrets.yaml` must come from a safe copy if they are lost. `metad setup update` writes
 * the derived files and `next-steps.txt` again, and nothing depends on `replaced`. Without `written.json`, which has
 * secrets too, the next run may move edited files below `replaced`. Without `revisions.json`, a fork that has already
 * happened may not be found. Without `pending.json`, the pending steps are no longer repeated.
 */
import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  renameSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { parseDocument } from 'yaml';
import { z } from 'zod';
import { isObject, parseJson } from '@metad/foundation';
import { acquireLockFile } from '@metad/raft';
import { FILE_BYTES_MAX, readTextFile } from '@metad/settings/files/text-file.js';
import { parseYamlDocument } from '@metad/settings/files/yaml-file.js';
import { formatYaml } from '@metad/settings/files/yaml-text.js';
import { UsageError } from '@metad/terminal/errors.js';
import { PENDING_PATH, pendingSchema, type PendingChange } from './pending-changes.js';
import { removeRevision, RevisionFiles, revisionPathsOf } from './revision-files.js';
import { REVISIONS_PATH, revisionsSchema, type Revisions } from './revisions.js';
import { publicFile, secretFile, type SetupFile } from './setup-file.js';
import { descriptionSchema, secretsSchema, type Setup } from './setup.js';

export const DESCRIPTION_PATH = 'setup.yaml';
export const SECRETS_PATH = 'secrets.yaml';
export const RECORD_PATH = 'written.json';
const LOCK_PATH = '.lock';
const PRIVATE_FOLDER = { recursive: true, mode: 0o700 };
const HEADER = '# After an edit, run `metad setup update`. See docs/operations/maintenance.md.\n';

/** With its core schema, the library would write `01` back as `1`. */
const SCALARS_AS_WRITTEN = { schema: 'failsafe', customTags: ['null' as const] };

const recordSchema = z.object({
  /** The number of times that the files have changed. */
  revision: z.int(),
  nodes: z.array(z.object({ name: z.string(), host: z.string() })),
  files: z.record(z.string().regex(/^(?!.*\.\.)/), z.string()),
});
export type WrittenRecord = z.infer<typeof recordSchema>;

/** What writing a set-up does to the derived files. */
export interface Changes {
  /** The files as they are written, which includes their revision. */
  readonly changed: readonly SetupFile[];
  readonly removed: readonly string[];
  readonly record: WrittenRecord;
  readonly revisions: Revisions;
}

export class SetupFolder {
  constructor(readonly path: string) {}

  static create(setup: Setup, files: readonly SetupFile[]): void {
    const folder = new SetupFolder(setup.folder);
    folder.reportErrors('write into', () => {
      mkdirSync(folder.path, PRIVATE_FOLDER);
      // Files of two runs must never mix, because each run has its own secrets.
      if (readdirSync(folder.path).length > 0)
        throw new Error('the folder is not empty; metad setup changes an existing set-up');
    });
    folder.withLock(() => folder.write(setup, folder.planChanges(setup, files, null), []));
  }

  has(path: string): boolean {
    return existsSync(join(this.path, path));
  }

  list(path: string): string[] {
    return this.reportErrors(`list ${path} in`, () => readdirSync(join(this.path, path)).sort());
  }

  /** Returns null if the file does not exist. A file comes without its revision, which is not derived. */
  read(path: string): string | null {
    const text = this.readWhole(path);
    return text && removeRevision(path, text);
  }

  /** Returns the text that the folder has for each of `files`, by path. */
  readFiles(files: readonly SetupFile[]): Record<string, string> {
    const existing = files.filter(({ path }) => this.has(path));
    return Object.fromEntries(existing.map(({ path }) => [path, this.read(path) ?? '']));
  }

  private readWhole(path: string): string | null {
    if (!this.has(path)) return null;
    return this.reportErrors(`read ${path} in`, () =>
      readTextFile(join(this.path, path), FILE_BYTES_MAX.setup),
    );
  }

  readSetup(): Setup {
    return {
      ...this.readYaml(DESCRIPTION_PATH, descriptionSchema),
      folder: this.path,
      secrets: this.readYaml(SECRETS_PATH, secretsSchema),
    };
  }

  /** Returns null for a folder of release 0.8, and for one whose first write was interrupted. */
  readRecord(): WrittenRecord | null {
    return this.readJson(RECORD_PATH, recordSchema);
  }

  readPending(): PendingChange[] {
    return this.readJson(PENDING_PATH, pendingSchema)?.changes ?? [];
  }

  /** Runs `change` while no other process changes the folder, because one of two new secrets would be lost. */
  withLock<Result>(change: () => Result): Result {
    const release = this.reportErrors('lock', () => acquireLockFile(join(this.path, LOCK_PATH)));
    try {
      return change();
    } finally {
      release();
    }
  }

  /** A file that needs no change keeps an operator's edits. */
  planChanges(setup: Setup, derived: readonly SetupFile[], last: WrittenRecord | null): Changes {
    const revisionFiles = new RevisionFiles(setup, {
      read: (path) => this.readWhole(path),
      record: last,
      revisions: this.readJson(REVISIONS_PATH, revisionsSchema),
    });
    const changed = derived.filter(
      (file) =>
        !this.has(file.path) ||
        file.text !== (last?.files[file.path] ?? this.read(file.path)) ||
        revisionFiles.lacksStamp(file),
    );
    const files = Object.fromEntries(derived.map(({ path, text }) => [path, text]));
    const removed = Object.keys(last?.files ?? {}).filter((path) => !(path in files));
    const isNewRevision = changed.length + removed.length > 0;
    const { written, revision, revisions } = revisionFiles.stamp(files, changed, isNewRevision);
    for (const { name } of last?.nodes ?? []) {
      if (!setup.nodes.some((node) => node.name === name))
        removed.push(...revisionPathsOf(name).filter((path) => this.has(path)));
    }
    const nodes = setup.nodes.map(({ name, host }) => ({ name, host }));
    const record = { revision: revision.number, nodes, files };
    return { changed: written, removed, record, revisions };
  }

  /** The sources are written first and the record last, so that `metad setup update` finishes an interrupted run. */
  write(
    { folder: _, secrets, ...description }: Setup,
    { changed, removed, record, revisions }: Changes,
    pending: readonly PendingChange[],
  ): void {
    this.writeYaml(SECRETS_PATH, secrets, secretsSchema);
    this.writeYaml(DESCRIPTION_PATH, description, descriptionSchema);
    for (const file of changed) this.writeFile(file);
    for (const path of removed) this.remove(path);
    this.writeFile(publicFile(REVISIONS_PATH, `${JSON.stringify(revisions)}\n`));
    this.writePending(pending);
    this.writeFile(secretFile(RECORD_PATH, JSON.stringify(record)));
  }

  writePending(changes: readonly PendingChange[]): void {
    if (changes.length === 0) this.remove(PENDING_PATH);
    else this.writeFile(publicFile(PENDING_PATH, `${JSON.stringify({ format: 1, changes })}\n`));
  }

  writeFile({ path, text, mode }: SetupFile): void {
    const target = join(this.path, path);
    this.reportErrors(`write ${path} into`, () => {
      mkdirSync(dirname(target), PRIVATE_FOLDER);
      rmSync(`${target}.new`, { force: true });
      const descriptor = openSync(`${target}.new`, 'wx', mode);
      try {
        writeFileSync(descriptor, text);
        // All other files can be derived again.
        if (path === SECRETS_PATH || path === DESCRIPTION_PATH) fsyncSync(descriptor);
      } finally {
        closeSync(descriptor);
      }
      renameSync(`${target}.new`, target);
    });
  }

  remove(path: string): void {
    this.reportErrors(`remove ${path} from`, () => {
      rmSync(join(this.path, path), { force: true });
      for (let parent = dirname(path); parent !== '.'; parent = dirname(parent)) {
        if (this.has(parent) && this.list(parent).length === 0) rmdirSync(join(this.path, parent));
      }
    });
  }

  private readJson<Schema extends z.ZodType>(path: string, schema: Schema): z.infer<Schema> | null {
    const text = this.read(path);
    if (text === null) return null;
    return this.reportErrors(`read ${path} in`, () => {
      try {
        return schema.parse(parseJson(text));
      } catch {
        // The parser's message could quote a secret.
        throw new Error('the file is damaged, or a later release has written it; delete it');
      }
    });
  }

  private readYaml<Schema extends z.ZodType>(path: string, schema: Schema): z.infer<Schema> {
    const text = this.read(path);
    return this.reportErrors(`read ${path} in`, () => {
      if (text === null) throw new Error('the file does not exist');
      const document = parseYamlDocument(text, { isSensitive: true });
      const { data, error } = schema.safeParse(
        withSettingsAsWritten(document.value, document.valueAsWritten()),
      );
      if (error === undefined) return data;
      const field = error.issues[0]?.path.join('.') ?? '';
      const where = [`line ${document.positionOf(field).line}`, field].filter(Boolean);
      throw new Error([...where, error.issues[0]?.message].join(': '));
    });
  }

  /** Replaces only the fields that have changed, so that the operator's comments remain. */
  private writeYaml(path: string, value: object, schema: z.ZodObject): void {
    const text = this.read(path);
    if (text === null) return this.writeFile(secretFile(path, `${HEADER}${formatYaml(value)}\n`));
    const stored = this.readYaml(path, schema);
    const fields = Object.entries(value).filter(
      ([name, field]) => !isDeepStrictEqual(field, stored[name]),
    );
    if (fields.length === 0) return;
    const document = parseDocument(text, SCALARS_AS_WRITTEN);
    const formatted = parseDocument(`${formatYaml(value)}\n`, SCALARS_AS_WRITTEN);
    for (const [name] of fields) document.set(name, formatted.get(name, true));
    this.writeFile(secretFile(path, document.toString({ lineWidth: 0 })));
  }

  private reportErrors<Result>(action: string, run: () => Result): Result {
    try {
      return run();
    } catch (error) {
      if (error instanceof UsageError) throw error;
      throw new UsageError(`cannot ${action} ${this.path}: ${(error as Error).message}`);
    }
  }
}

/** A variable is text, so a number such as `01` or `1.10` among the settings keeps its digits. */
function withSettingsAsWritten(value: unknown, written: unknown, isSetting = false): unknown {
  if (isSetting && typeof value === 'number' && String(value) !== written) return written;
  if (Array.isArray(value) && Array.isArray(written))
    return value.map((item, at) => withSettingsAsWritten(item, written[at]));
  if (!isObject(value) || !isObject(written)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [
      name,
      withSettingsAsWritten(field, written[name], isSetting || /^(s|jobS)ettings$/.test(name)),
    ]),
  );
}
