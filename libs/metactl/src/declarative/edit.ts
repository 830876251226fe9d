import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { RecordBody } from '@metad/contract';
import { desiredStateOf, isBeingDeleted, secretFieldNames } from '@metad/kinds';
import { computedFieldsOf } from '@metad/kinds/rules';
import { formatYaml } from '@metad/settings/files/yaml-text.js';
import { CliRejectedError, UsageError } from '@metad/terminal/errors.js';
import { NAMESPACE_FLAG, subcommandWithRequestTimeout } from '../action.js';
import { confirm } from '@metad/terminal/confirm.js';
import { formatCliError } from '../output/error-text.js';
import { defaultCommandTimeoutMs, HISTORY_FLAGS } from '../sending/send.js';
import { changeToOutput, changeWarnings, formatChange, inDeclaredOrder } from './change-text.js';
import { convertedData, withoutStaleFields } from './computed-data.js';
import { checkSecretTexts, describeDocumentError, resolveDesiredRecord } from './desired-record.js';
import { formatProblems, readDocuments } from './documents.js';
import { DocumentError } from './record-document.js';
import { RecordWriter, StaleVersionError, type RecordChange } from './record-writer.js';
import {
  formatRecordName,
  readStoredRecord,
  recordNotFoundError,
  resolveRecordAddress,
  type RecordAddress,
} from './stored-record.js';

const INSTRUCTIONS =
  '# Change the data, save and quit. An unchanged or empty file cancels the edit.';

/** The edited file is invalid, and the user can correct it in the editor. */
class InvalidEditError extends CliRejectedError {}

/** `metactl edit resource acme/db-1 -n prod` opens a record in an editor and writes the result. */
export const editRecord = subcommandWithRequestTimeout(
  { namespace: NAMESPACE_FLAG, ...HISTORY_FLAGS },
  async (session, values, word = '', id = '') => {
    const { printer } = session;
    const address = await resolveRecordAddress(session, word, id);
    const found = await readStoredRecord(session, address);
    if (found === null) throw recordNotFoundError(address);
    const stored = { ...found, data: convertedData(address.kind, found.data) };
    if (isBeingDeleted(address.kind, stored.data)) {
      throw new CliRejectedError(
        `${formatRecordName(address)} is being deleted, so it cannot be edited`,
      );
    }
    const writer = await RecordWriter.open(session, values);
    const file = new EditedFile(address, stored);
    const hasSecrets = secretFieldNames(address.kind).length > 0;
    // This note comes first, because a signal can end the process without a later one.
    if (hasSecrets) {
      printer.note(
        `secret values that you type stay in clear in ${dirname(file.path)} until the edit succeeds`,
      );
    }
    const release = (): void => {
      if (file.isUnchanged()) file.remove();
      else {
        printer.note(`your changes are saved in ${file.path}`);
        printer.note(`compare: metactl apply -f ${file.path} --ignore-versions --dry-run`);
        if (hasSecrets)
          printer.note(
            'warning: that file may have secret values in clear; delete its folder when you are done',
          );
      }
    };
    // The process exits without unwinding the stack if the connection to the broker fails for good.
    process.once('exit', release);
    try {
      const change = await editUntilValid(file, () => writeEdit(writer, address, stored, file));
      file.remove();
      if (change === null) printer.note('the edit was cancelled; nothing was changed');
      else if (printer.format === 'table') printer.text(formatChange(change, false));
      else printer.value(changeToOutput(change, false));
      for (const warning of change === null ? [] : changeWarnings(change)) printer.note(warning);
    } catch (error) {
      release();
      throw error;
    } finally {
      process.off('exit', release);
    }
  },
  defaultCommandTimeoutMs,
);

/** The temporary file that the editor opens, in a folder that only the user can read. */
class EditedFile {
  readonly path: string;
  private readonly original: string;

  constructor({ kind, namespace, id }: RecordAddress, { version, data }: RecordBody) {
    const record = { kind: kind.kind, namespace, id, version, data: inDeclaredOrder(kind, data) };
    const yaml = formatYaml(record);
    const editable = desiredStateOf(kind, data);
    const ignored = Object.keys(record.data).filter((name) => !Object.hasOwn(editable, name));
    const notice =
      ignored.length === 0 ? '' : `# Changes to these fields are ignored: ${ignored.join(', ')}.\n`;
    const computed = computedFieldsOf(kind).all.map(({ name }) => name);
    const hint =
      computed.length === 0
        ? ''
        : `# Unless you change them, these fields follow their inputs: ${computed.join(', ')}.\n`;
    const secrets = secretFieldNames(kind);
    const secretHint =
      secrets.length === 0
        ? ''
        : `# These fields are secret: ${secrets.join(', ')}. Type a value to replace one, or null to remove it.\n`;
    const guarded = Object.keys(kind.fields).filter((name) => kind.fields[name]?.commandsOnly);
    const commandsHint =
      guarded.length === 0
        ? ''
        : `# Only metactl cmd can change or remove these fields: ${guarded.join(', ')}.\n`;
    this.original = `${INSTRUCTIONS}\n${notice}${hint}${secretHint}${commandsHint}${yaml}\n`;
    this.path = join(mkdtempSync(join(tmpdir(), 'metactl-edit-')), `${kind.kind}.yaml`);
    writeFileSync(this.path, this.original);
  }

  isUnchanged(): boolean {
    try {
      return readFileSync(this.path, 'utf8') === this.original;
    } catch {
      return false;
    }
  }

  remove(): void {
    rmSync(dirname(this.path), { recursive: true, force: true });
  }
}

/**
 * Runs the editor and applies the edited record, or returns null if the user cancels. On a
 * terminal, the user may correct an invalid file.
 */
async function editUntilValid(
  file: EditedFile,
  write: () => Promise<RecordChange | null>,
): Promise<RecordChange | null> {
  for (;;) {
    await runEditor(file.path);
    try {
      return file.isUnchanged() ? null : await write();
    } catch (error) {
      const isCorrectable = error instanceof InvalidEditError || error instanceof UsageError;
      if (!isCorrectable || !process.stdin.isTTY) throw error;
      process.stderr.write(`${formatCliError(error)}\n`);
      await confirm('Edit the file again?').catch(() => {
        throw new CliRejectedError('the record was not changed');
      });
    }
  }
}

async function runEditor(path: string): Promise<void> {
  const isWindows = process.platform === 'win32';
  const editor = process.env['VISUAL'] || process.env['EDITOR'] || (isWindows ? 'notepad' : 'vi');
  // The variable may hold arguments, as in `code --wait`, so a shell interprets it.
  const child = isWindows
    ? spawn(`${editor} "${path}"`, { stdio: 'inherit', shell: true })
    : spawn('/bin/sh', ['-c', `${editor} "$1"`, 'sh', path], { stdio: 'inherit' });
  // Ctrl-C also reaches metactl, which must outlive the editor to name the saved file.
  const ignore = (): void => undefined;
  process.on('SIGINT', ignore);
  try {
    const [code, signal] = (await once(child, 'exit')) as [number | null, string | null];
    if (code === 0) return;
    throw new UsageError(
      `the editor "${editor}" failed (${signal ?? `exit code ${code}`}), so nothing was changed; ` +
        'VISUAL or EDITOR selects the editor',
    );
  } finally {
    process.off('SIGINT', ignore);
  }
}

async function writeEdit(
  writer: RecordWriter,
  address: RecordAddress,
  stored: RecordBody,
  file: EditedFile,
): Promise<RecordChange | null> {
  const { kinds, records } = readDocuments([file.path]);
  const [document] = records;
  if (kinds.length + records.length === 0) return null;
  if (document === undefined || kinds.length + records.length > 1) {
    throw new InvalidEditError('the file must contain exactly one record');
  }
  try {
    const identity = { kind: address.kind.kind, namespace: address.namespace, id: address.id };
    for (const name of ['kind', 'namespace', 'id'] as const) {
      if ((document[name] ?? identity[name]) === identity[name]) continue;
      throw new DocumentError(name, 'cannot be changed; metactl apply creates another record');
    }
    const desired = resolveDesiredRecord(
      { ...document, ...identity },
      address.kind,
      address.namespace,
    );
    checkSecretTexts(desired);
    const data = withoutStaleFields(address.kind, desired.data, stored.data);
    return await writer.write({ ...desired, data, version: stored.version, baseData: stored.data });
  } catch (error) {
    const problems = describeDocumentError(error, document, address);
    const message = formatProblems('the edit was rejected; nothing was changed', problems);
    throw error instanceof StaleVersionError
      ? new CliRejectedError(message)
      : new InvalidEditError(message);
  }
}
