import {
  formatMetactlCommand,
  commandLabel,
  commandsThatSet,
  recordKeyOf,
  fieldValueToSend,
  isOptionalField,
} from '@metad/kinds';
import type { KindDeclaration } from '@metad/kinds';
import { ApiError, newCommandId, type RequestFieldError } from '../data/api.js';
import { writeDeniedReason } from '../data/rights.js';
import {
  errorMessageForDisplay,
  showNotification,
  openDialog,
  type FieldErrors,
} from '../dialogs/dialog.js';
import { LabelledFormField, TruncatedText } from '../parts/parts.js';
import { deletesRecord, type CommandForm } from './commands-of.js';
import { dataOf, type RecordBody } from './diff.js';
import {
  formatInput,
  isBlankAmbiguous,
  placeholderOf,
  type DeclaredFormField,
} from './form-fields.js';
import { runSearch } from './run-search.js';
import { SecretInput } from './secret-input.js';
import { describeOutcome, sendRecordCommand } from './send-record-command.js';

interface Target {
  readonly kind: KindDeclaration;
  readonly namespace: string;
  /** The record to change, or null if a new one is being created. */
  readonly record: RecordBody | null;
}

const DOES = {
  merge: 'Only the fields that you edit are changed.',
  patch: 'Only the fields that you edit are changed.',
  put: 'Replaces the whole record with these values.',
  delete: 'Deletes the record. Its history is kept.',
  finalize:
    'Marks a cleanup as done without running it, so what it would remove may be left behind. The last finalizer deletes the record.',
  claim: 'Assigns an owner to the record, or extends the current owner’s lease.',
  transfer: 'Transfers the record to a new owner.',
  release: 'Removes the record’s owner.',
  rule: 'The application’s own code defines what this command does.',
};

function describeDeletion({ cascade, finalizers }: KindDeclaration): string {
  if (cascade)
    return 'Deletes this record and all its children, which cannot be canceled. The record remains until its children are gone and its cleanups are done.';
  if (finalizers === undefined) return DOES.delete;
  return `Begins the deletion, which cannot be canceled. The record remains until these cleanups are done: ${finalizers.join(', ')}.`;
}

function describeCommand(kind: KindDeclaration, form: CommandForm): string {
  const { verb, declaration } = form;
  const deletion = deletesRecord(form) ? describeDeletion(kind) : undefined;
  if (declaration === undefined) return deletion ?? DOES[verb];
  const about = declaration.about?.replace(/(?<![.!?])$/, '.');
  return [about, deletion, `Readers get the event ${declaration.event}.`].filter(Boolean).join(' ');
}

/** Returns the values with which a form starts. An input is blank even if a field has its name. */
function initialValuesOf({ verb, declaration }: CommandForm, { kind, record }: Target): RecordBody {
  const current = dataOf(record);
  if (declaration !== undefined)
    return Object.fromEntries(kind.key.map((name) => [name, current[name]]));
  // The commands that change the owner name the current owner in `owner` or `from`.
  const owner = record?.['owner'];
  return GUARDED.has(verb) ? current : { ...current, owner, from: owner };
}

/** Returns true if only declared commands can change the field, so that the form must not send it. */
const isLeftToCommands = ({ declared }: DeclaredFormField, record: RecordBody | null): boolean =>
  declared?.commandsOnly === true && record !== null;

function describeSetters(kind: KindDeclaration, field: string): string {
  const labels = commandsThatSet(kind, field).map((command) => `“${commandLabel(command)}”`);
  return labels.length === 0 ? 'No command sets it.' : `Use ${labels.join(' or ')} to change it.`;
}

/**
 * Opens a dialog with a form for a command. The command carries the displayed record version as a
 * precondition, so it fails if someone has edited the record in the meantime.
 */
export function openRecordDialog(commandForm: CommandForm, target: Target): void {
  const { command, verb, fields, declaration } = commandForm;
  const { kind, record } = target;
  const { owner, version } = record ?? {};
  const values = initialValuesOf(commandForm, target);
  const stored = declaration === undefined ? dataOf(record) : {};
  const isGuarded = GUARDED.has(verb) || declaration !== undefined;
  const shown = new Map(
    fields.map((field) => [field.name, formatInput(field, values[field.name])]),
  );
  const requestOf = (form: FormData) => {
    const faults: RequestFieldError[] = [];
    const data: Record<string, unknown> = {};
    for (const field of fields) {
      if (isLeftToCommands(field, record)) continue;
      const { name } = field;
      const text = ((form.get(name) as string | null) ?? '').replaceAll('\r\n', '\n');
      try {
        const isEmptyString = text === '' && form.has(`${EMPTY}${name}`);
        const wasEmptyString = isBlankAmbiguous(field) && values[name] === '';
        let value = fieldValueToSend(field, verb, shown.get(name) ?? '', text);
        if (isEmptyString) value = '';
        else if (wasEmptyString && text === '' && field.isRemovable) value = null;
        if (form.has(`${REMOVE}${name}`)) {
          if (text !== '') throw new Error('cannot be both replaced and removed');
          value = null;
        }
        if (value !== undefined) data[name] = value;
      } catch (error) {
        faults.push({ field: `data.${name}`, reason: errorMessageForDisplay(error) });
      }
    }
    const expect: Record<string, unknown> = {};
    if (record !== null) expect['version'] = version;
    else if (verb !== 'rule') expect['absent'] = true;
    if (form.has(OWNED)) expect['owner'] = owner;
    const namespace = ((form.get(NAMESPACE) as string | null) ?? target.namespace).trim();
    return { command, namespace, data, expect, faults };
  };
  let attempt = { text: '', commandId: '' };
  openDialog({
    title: commandLabel(command),
    lead: describeCommand(kind, commandForm),
    content: (faults) => (
      <>
        <Inputs {...target} fields={fields} stored={stored} shown={shown} faults={faults} />
        {owner !== undefined && isGuarded && (
          <label class="check">
            <input name={OWNED} type="checkbox" />
            Apply even though {owner as string} owns the record
          </label>
        )}
      </>
    ),
    submit: commandLabel(command),
    look: deletesRecord(commandForm) || verb === 'finalize' ? 'danger' : 'primary',
    whyNot: writeDeniedReason(target.namespace),
    line: (form) => {
      const { faults, ...said } = requestOf(form);
      const secrets = fields.filter(({ isSecret }) => isSecret).map(({ name }) => name);
      return faults.length > 0 ? '' : formatMetactlCommand({ ...said, secrets });
    },
    async onSubmit(form) {
      const { faults, namespace, data, expect } = requestOf(form);
      if (faults.length > 0) throw new ApiError(400, 'see the fields', faults);
      const text = JSON.stringify([namespace, data, expect]);
      // Resubmitting the same data reuses the command id, so the command cannot run twice.
      if (attempt.text !== text) attempt = { text, commandId: newCommandId() };
      const { commandId } = attempt;
      const request = { namespace, command, commandId, data, expect };
      const reply = await sendRecordCommand(kind, record, request).catch((error: unknown) => {
        // The server would answer the same command id with the same rejection, so use a new id for
        // the next attempt.
        if (error instanceof ApiError && error.status < 500) attempt = { text: '', commandId: '' };
        throw error;
      });
      showNotification(describeOutcome(kind, commandForm, reply));
      runSearch({ kind: kind.kind, namespace, id: recordKeyOf(kind, data) });
    },
  });
}

/**
 * Names of the form inputs that are not record fields. The leading underscore keeps them distinct
 * from record field names.
 */
const [NAMESPACE, OWNED, EMPTY, REMOVE] = ['_namespace', '_owned', '_empty.', '_remove.'] as const;
/**
 * The command types that the server rejects if a client has claimed ownership of the record and the
 * command does not identify that owner.
 */
const GUARDED: ReadonlySet<CommandForm['verb']> = new Set(['merge', 'patch', 'put', 'delete']);

interface InputsParts extends Target {
  readonly fields: readonly DeclaredFormField[];
  /** The record's values of the fields. It is empty for the inputs of a declared command. */
  readonly stored: RecordBody;
  readonly shown: ReadonlyMap<string, string>;
  readonly faults: FieldErrors;
}

function Inputs({ kind, namespace, record, fields, stored, shown, faults }: InputsParts) {
  return (
    <div class="inputs">
      {record === null ? (
        <LabelledFormField name="namespace">
          <input name={NAMESPACE} defaultValue={namespace} required />
        </LabelledFormField>
      ) : (
        <b>
          <TruncatedText text={String(record['id'])} />
        </b>
      )}
      {fields.map((field) => {
        const { name, about, declared } = field;
        const value = stored[name];
        const text = shown.get(name) ?? '';
        if (record !== null && kind.key.includes(name)) {
          return <input type="hidden" name={name} value={text} />;
        }
        const isCommandsOnly = isLeftToCommands(field, record);
        const isFixed = isCommandsOnly || (declared?.immutable === true && value !== undefined);
        // A put may omit a field with `commandsOnly`, but not if it creates the record.
        const needsValue = value !== undefined || declared?.commandsOnly === true;
        // A partial update may omit a mandatory field, but cannot remove its value.
        const isRequired =
          field.isRequired || (needsValue && declared !== undefined && !isOptionalField(declared));
        const isSecret = field.isSecret === true;
        const isStoredSecret = isSecret && value !== undefined;
        const fixedNote = isCommandsOnly ? ', not editable' : ', immutable';
        const note = isFixed ? fixedNote : isRequired || isStoredSecret ? '' : ', may be empty';
        return (
          <>
            <LabelledFormField name={`${name}${isSecret ? ', secret' : ''}${note}`}>
              {isSecret ? (
                <SecretInput name={name} isRequired={field.isRequired} isStored={isStoredSecret} />
              ) : (
                <Input field={{ ...field, isRequired }} text={text} isFixed={isFixed} />
              )}
              {about !== '' && <span class="muted small">{about}</span>}
              {isCommandsOnly && <span class="muted small">{describeSetters(kind, name)}</span>}
              {faults[name] && (
                <span class="field-fault" role="alert">
                  {faults[name]}
                </span>
              )}
            </LabelledFormField>
            {isStoredSecret && field.isRemovable && (
              <label class="check">
                <input name={`${REMOVE}${name}`} type="checkbox" />
                Remove the value of {name}
              </label>
            )}
            {isBlankAmbiguous(field) && !isCommandsOnly && (
              <label class="check">
                <input name={`${EMPTY}${name}`} type="checkbox" defaultChecked={value === ''} />
                If {name} is blank, store an empty string
              </label>
            )}
          </>
        );
      })}
    </div>
  );
}

interface InputParts {
  readonly field: DeclaredFormField;
  readonly text: string;
  /** True if the value cannot be changed. */
  readonly isFixed: boolean;
}

function Input({ field, text, isFixed }: InputParts) {
  const { name, type, isRequired, choices, mayBeEmpty, isMultiline } = field;
  if (type === 'choice' && !isFixed) {
    return (
      <select name={name} required={isRequired}>
        {(!isRequired || text === '') && <option value="" />}
        {choices.map((choice) => (
          <option selected={String(choice) === text}>{String(choice)}</option>
        ))}
      </select>
    );
  }
  const common = {
    name,
    required: isRequired && mayBeEmpty !== true,
    readOnly: isFixed,
    spellcheck: false,
    defaultValue: text,
    placeholder: isFixed ? undefined : placeholderOf(field),
  };
  // A single-line input would drop the line feeds of a string.
  if (type === 'number' || type === 'choice' || (type === 'text' && isMultiline !== true)) {
    const inputMode = type === 'number' ? 'numeric' : 'text';
    return <input {...common} inputMode={inputMode} autocomplete="off" />;
  }
  const rows = Math.min(12, Math.max(2, text.split('\n').length));
  return <textarea {...common} rows={rows} class={type === 'json' ? 'json' : undefined} />;
}
