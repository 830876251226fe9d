import {
  diffRecords,
  fieldsOfRecord,
  flattenFields,
  formatValue,
  type FieldChange,
} from '@metad/kinds';
import type { ComponentChildren } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { CopyableText } from '../parts/copyable-command.js';
import { formatDateTime, pluralize } from '../parts/format.js';
import { Button, PageSection } from '../parts/parts.js';
import { changedLines, type RecordBody } from './diff.js';

/** Number of fields of a record shown before the rest is collapsed. */
const fieldsShown = 200;
/** Number of changed fields shown before the rest is collapsed. */
const changesShown = 12;

const METADATA_TIMES = new Set(['createdAt', 'updatedAt', 'ownedUntil', 'expiresAt']);

interface RecordContentProps {
  readonly record: RecordBody;
  /** Names of top-level fields that the page shows elsewhere. The JSON view includes them. */
  readonly omitted: readonly string[];
}

/** Shows a record either as a list of fields or as the JSON that the API returns. */
export function RecordContent({ record, omitted }: RecordContentProps) {
  const [isJson, setJson] = useState(false);
  // The page is redrawn every second, and a record can have thousands of values.
  const fields = useMemo(() => flattenFields(fieldsOfRecord(record, new Set(omitted))), [record]);
  const choices = (
    <div class="switch" role="group" aria-label="Format">
      <Button aria-pressed={!isJson} onClick={() => setJson(false)}>
        Fields
      </Button>
      <Button aria-pressed={isJson} onClick={() => setJson(true)}>
        JSON
      </Button>
    </div>
  );
  return (
    <PageSection title="Record" aside={choices}>
      {isJson ? (
        <CopyableText
          look="json"
          title="As the API returns it"
          text={JSON.stringify(record, null, 2)}
        />
      ) : (
        <CollapsedRows rows={fields} shown={fieldsShown} render={renderFields} />
      )}
    </PageSection>
  );
}

const renderFields = (fields: readonly (readonly [string, unknown])[]) => (
  <dl class="panel facts">
    {fields.map(([path, value]) => (
      <div key={path}>
        <dt>{breakable(path)}</dt>
        <dd>
          <ValueText
            text={METADATA_TIMES.has(path) ? formatDateTime(value as string) : formatValue(value)}
          />
        </dd>
      </div>
    ))}
  </dl>
);

/** Length above which a string is shown in a scrolling box. */
const inlineCharsMax = 300;
const isLong = (text = ''): boolean => text.length > inlineCharsMax || text.includes('\n');

const ValueText = ({ text }: { readonly text: string }) =>
  isLong(text) ? (
    <span class="long-value" tabIndex={0}>
      {text}
    </span>
  ) : (
    <>{text}</>
  );

/** Shows the input of a declared command, if it has any. */
export function CommandInput({ input }: { readonly input: RecordBody }) {
  const fields = useMemo(
    () => flattenFields(input).map(([path, value]) => [`input.${path}`, value] as const),
    [input],
  );
  if (Object.keys(input).length === 0) return null;
  return <CollapsedRows rows={fields} shown={changesShown} render={renderFields} />;
}

interface DifferencesProps {
  readonly before: RecordBody | null | undefined;
  readonly after: RecordBody | null | undefined;
}

/** Shows the fields that differ between two versions of a record. */
export function Differences({ before = null, after = null }: DifferencesProps) {
  const changes = useMemo(() => diffRecords(before, after), [before, after]);
  if (changes.length === 0) return <p class="muted small">No difference.</p>;
  return <CollapsedRows rows={changes} shown={changesShown} render={renderChanges} />;
}

const renderChanges = (changes: readonly FieldChange[]) => (
  <dl class="facts diff">
    {changes.map(({ field, before, after }) => {
      const hasBoth = before !== undefined && after !== undefined;
      const [old, fresh] = hasBoth ? changedLines(before, after) : [before, after];
      return (
        <div key={field}>
          <dt>{breakable(field)}</dt>
          <dd>
            {old !== undefined && (
              <del>
                <ValueText text={old} />
              </del>
            )}
            {hasBoth && ' → '}
            {fresh !== undefined && (
              <ins>
                <ValueText text={fresh} />
              </ins>
            )}
          </dd>
        </div>
      );
    })}
  </dl>
);

interface CollapsedRowsProps<Row> {
  readonly rows: readonly Row[];
  readonly shown: number;
  readonly render: (rows: readonly Row[]) => ComponentChildren;
}

/** Renders the first rows of a list of fields, and the remaining rows only when asked to. */
function CollapsedRows<Row>({ rows, shown, render }: CollapsedRowsProps<Row>) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      {render(rows.slice(0, shown))}
      {rows.length > shown && (
        <details class="small" onToggle={(event) => setOpen(event.currentTarget.open)}>
          <summary>{pluralize(rows.length - shown, 'more field')}</summary>
          {isOpen && render(rows.slice(shown))}
        </details>
      )}
    </>
  );
}

/** Lets a long field path wrap after each dot or slash. */
const breakable = (path: string) => path.split(/(?<=[./])/).flatMap((part) => [part, <wbr />]);
